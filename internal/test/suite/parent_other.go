//go:build !linux

package suite

import "os/exec"

// EndWithParent returns cmd: only Linux ends a process together with its parent.
func EndWithParent(cmd *exec.Cmd) *exec.Cmd { return cmd }

// FollowParent does nothing but on Linux.
func FollowParent() {}
