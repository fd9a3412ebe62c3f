package geodns

import "syscall"

// dieWithThread makes the kernel kill a child when the thread that started it exits.
func dieWithThread() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
