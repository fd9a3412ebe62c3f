package suite

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestMain lets the test's own binary be a parent that is killed.
func TestMain(m *testing.M) {
	if os.Getenv("SUITE_PARENT") == "" {
		os.Exit(m.Run())
	}
	child := EndWithParent(exec.Command("sleep", "600"))
	if err := child.Start(); err != nil {
		panic(err)
	}
	fmt.Println(child.Process.Pid)
	child.Wait() //nolint:errcheck // this process is killed before
}

func TestAChildEndsWhenItsParentIsKilled(t *testing.T) {
	parent := EndWithParent(exec.Command(os.Args[0]))
	parent.Env = append(os.Environ(), "SUITE_PARENT=1")
	out, err := parent.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	child, err := strconv.Atoi(strings.TrimSpace(line))
	if err != nil {
		t.Fatal(err)
	}
	parent.Process.Kill() //nolint:errcheck // seen below
	parent.Wait()         //nolint:errcheck // it was killed
	for end := time.Now().Add(time.Minute); alive(child); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("process %d outlives its parent", child)
		}
	}
}

// alive is false also for one that has ended and that nobody has waited for.
func alive(pid int) bool {
	if syscall.Kill(pid, 0) != nil {
		return false
	}
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !strings.Contains(string(b), ") Z ")
}
