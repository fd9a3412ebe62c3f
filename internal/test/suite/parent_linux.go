package suite

import (
	"os"
	"os/exec"
	"slices"
	"syscall"
)

// A go command that is killed leaves the test process running, and with it all that this
// has started. Who starts a test program by hand may leave it alone: only go test gives
// this flag.
func init() {
	if slices.Contains(os.Args, "-test.paniconexit0") {
		FollowParent()
	}
}

// FollowParent has the kernel kill this process as soon as its parent has ended.
func FollowParent() {
	syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_SET_PDEATHSIG, uintptr(syscall.SIGKILL), 0)
}

// EndWithParent has the kernel kill the process that cmd starts as soon as this one has
// ended, in whatever way. It returns cmd.
func EndWithParent(cmd *exec.Cmd) *exec.Cmd {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	return cmd
}
