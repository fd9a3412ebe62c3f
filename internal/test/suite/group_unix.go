//go:build unix

package suite

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// Signals that halt a process and let it go on.
const (
	Halt   = syscall.SIGSTOP
	Resume = syscall.SIGCONT
)

// OwnGroup has cmd start a process group: KillGroup ends all of it, and no interrupt from a
// terminal reaches it.
func OwnGroup(cmd *exec.Cmd) *exec.Cmd {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Setpgid = true
	return cmd
}

// KillGroup kills a process that OwnGroup has prepared, and those that it has started.
func KillGroup(cmd *exec.Cmd) error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }

// Lock waits until no other process of this user has the lock of this name, and returns what
// gives it back. The end of the process does so, too. It saves work and guards nothing: what
// keeps the lock from being taken is ignored.
func Lock(name string) (unlock func()) {
	path := filepath.Join(os.TempDir(), fmt.Sprintf("%s-%d.lock", name, os.Getuid()))
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return func() {}
	}
	for syscall.Flock(int(f.Fd()), syscall.LOCK_EX) == syscall.EINTR {
	}
	return func() { f.Close() } //nolint:errcheck // nothing was written
}
