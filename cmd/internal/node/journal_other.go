//go:build !linux

package node

import "io"

// isJournal returns false, because systemd runs only on Linux.
func isJournal(io.Writer) bool { return false }
