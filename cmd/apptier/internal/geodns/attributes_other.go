//go:build !linux

package geodns

import "syscall"

func dieWithThread() *syscall.SysProcAttr { return nil }
