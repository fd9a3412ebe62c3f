// Package peer starts servers as processes on this machine, talks to them with as
// little code of its own as will do, and reads what the kernel says of them:
// memory and processor time. Benchmarks and whole-system tests share it.
//
// A process belongs to whoever started it and is killed by its id, never by name.
package peer

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
)

// Spec says what to start.
type Spec struct {
	Name string   // for people: "cached", "redis"
	Bin  string   // path of the program
	Args []string // without the port

	Dir    string    // working directory; "": a temporary one
	Output io.Writer // if set, receives a copy of all output

	port func(port int) []string

	host      string // "": loopback
	namespace string // path of a network namespace; "": ours
}

// Redis is a redis-server of this machine that keeps nothing on disk.
func Redis(bin string, settings ...string) Spec {
	args := append([]string{"--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--loglevel", "warning"}, settings...)
	return Spec{Name: "redis", Bin: bin, Args: args, port: redisPort}
}

// Sentinel is a redis-server that watches the masters which a file names, and rewrites it.
func Sentinel(bin, file string) Spec {
	return Spec{Name: "sentinel", Bin: bin, Args: []string{"--bind", "127.0.0.1", "--sentinel"}, port: func(p int) []string {
		return append([]string{file}, redisPort(p)...)
	}}
}

// Cached is our own server without its http door. Like Redis, it takes no snapshots by itself.
func Cached(bin string, settings ...string) Spec {
	if strings.HasPrefix(filepath.Base(bin), "redis-server") {
		s := Redis(bin, settings...) // both sides Redis: what a harness measures of itself
		s.Name = "cached"
		return s
	}
	args := append([]string{"--bind", "127.0.0.1", "--http-port", "0", "--save", "", "--loglevel", "warning"}, settings...)
	return Spec{Name: "cached", Bin: bin, Args: args, port: redisPort}
}

// WithDefaultSave leaves the save setting to the server's default or its configuration file.
func (s Spec) WithDefaultSave() Spec {
	i := slices.Index(s.Args, "--save")
	s.Args = slices.Concat(s.Args[:i], s.Args[i+2:])
	return s
}

// WithFile has the server read a configuration file, which its settings go over.
func (s Spec) WithFile(path string) Spec {
	port := s.port
	s.port = func(p int) []string { return append([]string{path}, port(p)...) }
	return s
}

// InNamespace has a server that takes Redis's flags run in another network namespace, and listen on an address that
// it has there. Only this machine may reach that address: the server asks for no password.
func (s Spec) InNamespace(path, host string) Spec {
	s.namespace, s.host = path, host
	s.Args = append(slices.Clone(s.Args), "--protected-mode", "no")
	s.Args[slices.Index(s.Args, "--bind")+1] = host
	return s
}

func (s Spec) command() *exec.Cmd {
	if s.namespace == "" {
		return exec.Command(s.Bin, s.Args...)
	}
	return exec.Command("nsenter", append([]string{"--net=" + s.namespace, s.Bin}, s.Args...)...)
}

func redisPort(p int) []string { return []string{"--port", strconv.Itoa(p)} }

// Process is a running server.
type Process struct {
	Name string
	Addr string

	spec Spec
	cmd  *exec.Cmd
	temp string        // temporary working directory, or ""
	log  lockedBuffer  // of all runs
	done chan struct{} // closed when the process has ended
	err  error         // of Wait; read after done
}

// running are the processes that were started and have not ended, for KillAll.
var running struct {
	sync.Mutex
	all map[*Process]bool // guarded by the mutex
}

// KillAll ends every process that is still running: for a program that is
// interrupted.
func KillAll() {
	running.Lock()
	defer running.Unlock()
	for p := range running.all {
		p.cmd.Process.Kill() //nolint:errcheck // gone already is fine
		os.RemoveAll(p.temp)
	}
}

func (p *Process) enlist(on bool) {
	running.Lock()
	defer running.Unlock()
	if running.all == nil {
		running.all = make(map[*Process]bool)
	}
	if on {
		running.all[p] = true
	} else {
		delete(running.all, p)
	}
}

// Start runs a server and waits until it accepts connections.
func Start(s Spec) (*Process, error) {
	at, err := port.Free()
	if err != nil {
		return nil, fmt.Errorf("peer: %w", err)
	}
	s.Args = append(s.port(at), s.Args...)
	p := &Process{Name: s.Name, Addr: net.JoinHostPort(cmp.Or(s.host, "127.0.0.1"), strconv.Itoa(at)), spec: s}
	if err := p.Restart(); err != nil {
		return nil, err
	}
	return p, nil
}

// Restart runs a server again that has ended, with the port and the settings it had, and
// waits until it accepts connections.
func (p *Process) Restart() error {
	if err := p.launch(); err != nil {
		return err
	}
	if err := p.await(time.Minute); err != nil {
		p.Kill()
		return fmt.Errorf("peer: start %s: %w; it said: %s", p.Name, err, p.Log())
	}
	return nil
}

// Launch runs a server whose arguments already make it listen on addr. It does not wait for the server.
func Launch(s Spec, addr string) (*Process, error) {
	p := &Process{Name: s.Name, Addr: addr, spec: s}
	if err := p.launch(); err != nil {
		return nil, err
	}
	return p, nil
}

func (p *Process) launch() (err error) {
	if p.spec.Dir == "" {
		if p.temp, err = os.MkdirTemp("", "peer"); err != nil {
			return fmt.Errorf("peer: %w", err)
		}
	}
	var out io.Writer = &p.log
	if p.spec.Output != nil {
		out = io.MultiWriter(out, p.spec.Output)
	}
	cmd, done := suite.EndWithParent(p.spec.command()), make(chan struct{})
	cmd.Stdout, cmd.Stderr, cmd.Env, cmd.Dir = out, out, Env(), cmp.Or(p.spec.Dir, p.temp)
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("peer: start %s: %w", p.Name, err)
	}
	p.cmd, p.done = cmd, done
	p.enlist(true)
	go func() {
		p.err = cmd.Wait()
		p.enlist(false)
		close(done)
	}()
	return nil
}

func (p *Process) await(limit time.Duration) error {
	deadline := time.Now().Add(limit)
	for {
		c, err := net.DialTimeout("tcp", p.Addr, time.Second)
		if err == nil {
			return c.Close()
		}
		select {
		case <-p.done:
			return errors.Join(errors.New("it ended at once"), p.err)
		case <-time.After(10 * time.Millisecond):
		}
		if time.Now().After(deadline) {
			return err
		}
	}
}

// Env is the environment without settings of ours: what a developer has set for
// a server, or for the tests, must not reach the servers under test.
func Env() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "CACHED_") })
}

// Pid is the process's id.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Log is what the process printed.
func (p *Process) Log() string { return p.log.String() }

// Crash is the beginning of what Go's runtime said if it ended the process, else "".
func (p *Process) Crash() string { return p.log.crashText() }

// Ended is closed when the process has ended.
func (p *Process) Ended() <-chan struct{} { return p.done }

// Signal sends a signal to the process.
func (p *Process) Signal(s os.Signal) error { return p.cmd.Process.Signal(s) }

// Stop asks the process to end and waits; its exit status is the error.
func (p *Process) Stop(limit time.Duration) error {
	p.Signal(syscall.SIGTERM) //nolint:errcheck // gone already is fine
	return p.Wait(limit)
}

// Wait waits for the process to exit and returns its exit status. It kills the process after the limit.
func (p *Process) Wait(limit time.Duration) error {
	defer os.RemoveAll(p.temp)
	select {
	case <-p.done:
		return p.err
	case <-time.After(limit):
		p.Kill()
		return fmt.Errorf("peer: %s did not end within %v", p.Name, limit)
	}
}

// Kill ends the process at once.
func (p *Process) Kill() {
	p.cmd.Process.Kill() //nolint:errcheck // gone already is fine
	<-p.done
	os.RemoveAll(p.temp)
}

// Run starts a server for a test and kills it when the test ends.
func Run(t testing.TB, s Spec) *Process {
	t.Helper()
	p, err := Start(s)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		select {
		case <-p.done:
		default:
			CheckReleased(t, p.Addr, "")
		}
		p.Kill()
		switch why := p.Crash(); {
		case why != "":
			t.Errorf("%s crashed:\n%s", p.Name, why)
		case t.Failed():
			t.Logf("%s said:\n%s", p.Name, p.Log())
		}
	})
	return p
}

// lockedBuffer collects output, the last of it if there is much. Of a crash it keeps the
// beginning, which names the cause: the stacks behind it may be longer than everything.
type lockedBuffer struct {
	mu    sync.Mutex
	buf   bytes.Buffer // guarded by mu
	crash bytes.Buffer // guarded by mu
}

// maxLog bounds what is kept of a process's output, and of its crash.
const maxLog = 64 << 10

// crashed finds where Go's runtime begins to say why it ends a program.
var crashed = regexp.MustCompile(`(?m)^(fatal error: |panic: |unexpected fault address|runtime: goroutine stack exceeds|SIG[A-Z]+: )`)

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := len(p)
	if b.crash.Len() == 0 {
		at := crashed.FindIndex(p)
		if at == nil {
			b.keep(p)
			return n, nil
		}
		b.keep(p[:at[0]])
		p = p[at[0]:]
	}
	b.crash.Write(p[:min(len(p), max(0, maxLog-b.crash.Len()))])
	return n, nil
}

func (b *lockedBuffer) keep(p []byte) {
	b.buf.Write(p)
	if over := b.buf.Len() - maxLog; over > 0 {
		b.buf.Next(over)
	}
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String() + b.crash.String()
}

func (b *lockedBuffer) crashText() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.crash.String()
}
