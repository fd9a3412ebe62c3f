//go:build !linux

package handshake

import (
	"runtime"
	"syscall"
)

// hungUp reports whether this side has closed the socket. A peer's hang-up shows only at the next read.
func hungUp(sock syscall.RawConn) bool { return sock.Control(func(uintptr) {}) != nil }

func awaitIdle() { runtime.Gosched() }
