package stack

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/logs"
	"github.com/cachedserver/cached/internal/errtext"
)

// Spec says what a process is.
type Spec struct {
	Role   string   // the subcommand of this program, such as worker
	Name   string   // "": the role and a number, such as worker-1
	Region int      // 0: the first
	Addr   string   // host:port where it listens, if it does
	Args   []string // behind the subcommand

}

// Process is one child. It can be stopped, killed and started again.
type Process struct {
	Spec
	dir     string
	retired atomic.Bool

	mu    sync.Mutex // guards what follows
	args  []string   // of the next start
	cmd   *exec.Cmd
	leash io.Closer     // its standard input: when that ends, so does it
	done  chan struct{} // closed when it has ended
}

// AsProgram has a test's binary, or any other, be the program: its main looks for
// it in the environment.
const AsProgram = "APPTIER_AS_PROGRAM"

// Retired reports whether the process is being removed from the site, or has been.
func (p *Process) Retired() bool { return p.retired.Load() }

// Start starts the process, unless it runs or is retired.
func (p *Process) Start() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running() || p.Retired() {
		return nil
	}
	exe, err := os.Executable()
	if err != nil {
		return fmt.Errorf("cannot start %s: %w", p.Name, err)
	}
	log := logs.NewWriter(p.dir, p.Name)
	cmd := exec.Command(exe, append([]string{p.Role}, p.args...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = p.dir, log, log
	cmd.Env = append(os.Environ(), AsProgram+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // a terminal's ^C is for the parent
	cmd.WaitDelay = 100 * time.Millisecond                // its own children may keep its output open
	leash, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		log.Close()
		return fmt.Errorf("cannot start %s: %w", p.Name, err)
	}
	done := make(chan struct{})
	go func() {
		cmd.Wait() //nolint:errcheck // how it ended is in its log
		log.Close()
		close(done)
	}()
	p.cmd, p.leash, p.done = cmd, leash, done
	return nil
}

// setArgs changes what the process is started with the next time.
func (p *Process) setArgs(args []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.args = args
}

func (p *Process) running() bool {
	if p.done == nil {
		return false
	}
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Running reports that the process lives.
func (p *Process) Running() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.running()
}

// Done is closed when the process that runs now has ended.
func (p *Process) Done() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.done == nil {
		closed := make(chan struct{})
		close(closed)
		return closed
	}
	return p.done
}

// Kill ends the process as a power failure would.
func (p *Process) Kill() { p.signal(syscall.SIGKILL) }

// Dump ends the process, its goroutines told in its log.
func (p *Process) Dump() { p.signal(syscall.SIGQUIT) }

// Freeze suspends the processes until resume is called. Their connections stay open.
func Freeze(processes []*Process) (resume func()) {
	signal := func(sig syscall.Signal) {
		for _, p := range processes {
			p.signal(sig)
		}
	}
	signal(syscall.SIGSTOP)
	return func() { signal(syscall.SIGCONT) }
}

func (p *Process) signal(sig syscall.Signal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running() {
		p.cmd.Process.Signal(sig) //nolint:errcheck // it has just ended by itself
	}
}

// Stop asks the process to end, and kills it when ctx ends before it has.
func (p *Process) Stop(ctx context.Context) error {
	done := p.Done()
	p.signal(syscall.SIGTERM)
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	p.Kill()
	<-done
	return errtext.Reword(ctx.Err(), "%s was killed because it did not shut down in time", p.Name)
}

// Leash ends this process when its parent does: the parent holds the other end of
// standard input. gently asks for an orderly end.
func Leash(gently bool) {
	go func() {
		io.Copy(io.Discard, os.Stdin) //nolint:errcheck // any end is the end
		if gently {
			syscall.Kill(os.Getpid(), syscall.SIGTERM) //nolint:errcheck // then the next line does it
			time.Sleep(5 * time.Second)
		}
		os.Exit(1)
	}()
}

// LogTail returns the last bytes of what the process said, for messages.
func (p *Process) LogTail() string {
	b, err := os.ReadFile(filepath.Join(p.dir, p.Name+".log"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err.Error()
	}
	const most = 2000
	return string(b[max(0, len(b)-most):])
}
