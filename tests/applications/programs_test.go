package applications

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

// patience is how long anything may take before it counts as stuck.
const patience = 3 * time.Minute

// program is a process of an application, with those that it starts.
type program struct {
	t    *testing.T
	name string
	cmd  *exec.Cmd
	out  output        // what it printed to its standard output
	log  output        // that and its errors
	done chan struct{} // closed when the process has ended
	err  error         // of Wait; read after done
}

type output struct {
	mu  sync.Mutex
	buf bytes.Buffer // guarded by mu
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.String()
}

// run starts a program in a folder; it is killed when the test ends. Of a test that fails,
// the log has what it printed.
func run(t *testing.T, dir string, env []string, name string, args ...string) *program {
	t.Helper()
	p := &program{t: t, name: filepath.Base(name), done: make(chan struct{})}
	p.cmd = suite.EndWithParent(suite.OwnGroup(exec.Command(name, args...)))
	p.cmd.Dir, p.cmd.Env = dir, append(peer.Env(), env...)
	p.cmd.Stdout, p.cmd.Stderr = io.MultiWriter(&p.out, &p.log), &p.log
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		p.err = p.cmd.Wait()
		close(p.done)
	}()
	t.Cleanup(func() {
		p.kill()
		if said := p.log.String(); t.Failed() {
			t.Logf("%s %s said:\n%s\n...\n%s", p.name, strings.Join(args, " "), said[:min(len(said), 6000)], said[max(0, len(said)-4000):])
		}
	})
	return p
}

// kill is kill -9 of the process and of those that it has started.
func (p *program) kill() {
	suite.KillGroup(p.cmd) //nolint:errcheck // gone already is fine
	<-p.done
}

// awaitExit waits until the program has ended, with any status.
func (p *program) awaitExit() {
	p.t.Helper()
	select {
	case <-p.done:
	case <-time.After(patience):
		p.t.Fatalf("%s has not ended after %s", p.name, patience)
	}
}

// wait returns what the program printed. It has to end, and well.
func (p *program) wait() string {
	p.t.Helper()
	p.awaitExit()
	if p.err != nil {
		p.t.Fatalf("%s: %v", p.name, p.err)
	}
	return strings.TrimSpace(p.out.String())
}

// python returns an interpreter that has these modules, or calls missing.
func python(t *testing.T, debian string, modules ...string) string {
	t.Helper()
	for _, name := range []string{"python3", "/usr/bin/python3"} {
		if exec.Command(name, "-c", "import "+strings.Join(modules, ",")).Run() == nil {
			return name
		}
	}
	missing(t, "no python3 here has %s; Debian's package is %s", strings.Join(modules, ", "), debian)
	return ""
}

// missing fails the test in CI and skips it elsewhere.
func missing(t *testing.T, format string, args ...any) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatalf(format, args...)
	}
	t.Skipf(format, args...)
}

// nodePath returns the environment variable with which Node.js finds the libraries that
// `make peers` installed. It calls missing unless they match testdata/package-lock.json.
func nodePath(t *testing.T) string {
	t.Helper()
	needs(t, "nodejs", "node")
	want, err := os.ReadFile("testdata/package-lock.json")
	if err != nil {
		t.Fatal(err)
	}
	cache, _ := os.UserCacheDir() // without it, the lookup fails
	modules := filepath.Join(cache, "cached-peers", "npm", "node_modules")
	if got, err := os.ReadFile(filepath.Join(modules, ".installed-lock")); err != nil || !bytes.Equal(got, want) {
		missing(t, "the npm packages in %s are missing or outdated; run make peers", modules)
	}
	return "NODE_PATH=" + modules
}

// needs calls missing unless the program is on the PATH.
func needs(t *testing.T, debian, program string) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		missing(t, "there is no %s on the PATH; Debian's package is %s", program, debian)
	}
}
