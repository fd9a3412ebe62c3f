package suite

import (
	"os/exec"
	"syscall"
)

// Signals that Windows does not know: sending one fails.
const (
	Halt   = syscall.Signal(0x13)
	Resume = syscall.Signal(0x12)
)

// OwnGroup returns cmd: Windows has no process groups of this kind.
func OwnGroup(cmd *exec.Cmd) *exec.Cmd { return cmd }

// KillGroup kills the process, and not those that it has started.
func KillGroup(cmd *exec.Cmd) error { return cmd.Process.Kill() }

// Lock returns at once: see the one for Unix.
func Lock(string) (unlock func()) { return func() {} }
