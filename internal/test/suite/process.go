package suite

import (
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// alone names the test that this process was started for.
const alone = "SUITE_ALONE"

// IsAlone reports whether RunsAlone has started this process.
func IsAlone() bool { return os.Getenv(alone) != "" }

// RunsAlone runs the test in a process of its own, and reports that it has: the caller
// returns then. In that process it returns false, and the test goes on.
//
// It is for tests with servers that run in the test's process. Such a server counts the Go heap
// of all tests there as its own; and on a busy machine the nodes of several clusters, which share
// as few threads as there are processors, are too slow to elect leaders.
func RunsAlone(t *testing.T) bool {
	t.Helper()
	return runsAlone(t, func(*exec.Cmd) {})
}

// runsAlone is RunsAlone in a process that prepare may change before it starts.
func runsAlone(t *testing.T, prepare func(*exec.Cmd)) bool {
	t.Helper()
	if os.Getenv(alone) == t.Name() {
		return false
	}
	args := []string{"-test.v", "-test.run=^" + t.Name() + "$"}
	flag.Visit(func(f *flag.Flag) {
		if f.Name == "test.short" || !strings.HasPrefix(f.Name, "test.") {
			args = append(args, "-"+f.Name+"="+f.Value.String())
		}
	})
	if end, limited := t.Deadline(); limited { // earlier than here, so that it tells where it hangs
		args = append(args, "-test.timeout="+max(time.Until(end)*9/10, time.Second).String())
	}
	cmd := EndWithParent(exec.CommandContext(t.Context(), os.Args[0], args...))
	cmd.Env = append(os.Environ(), alone+"="+t.Name())
	prepare(cmd)
	out, err := cmd.CombinedOutput()
	switch text := string(out); {
	case err != nil:
		t.Errorf("%v\n%s", err, text)
	case strings.Contains(text, "--- SKIP: "+t.Name()+" "):
		t.Skip(text)
	case !strings.Contains(text, "--- PASS: "+t.Name()+" "):
		t.Errorf("the test did not run: %s", text)
	default:
		t.Log(text)
	}
	return true
}
