package diskspace

import (
	"errors"
	"syscall"
)

const (
	// Factor is the disk space per byte of uncompressed data: the current snapshots, their successors, and a WAL
	// of twice the data. A node whose disk is nearly full trims its WAL early to stay within that.
	Factor = 4
	// Overhead is the disk space for WAL segments that are partly obsolete, and for the writes during a snapshot.
	Overhead = 256 << 20
)

// Needed returns the disk space that a cluster node with a WAL needs for the given bytes of uncompressed data.
func Needed(data int64) int64 { return Factor*data + Overhead }

// Holds is the inverse of Needed. A small disk spends only a quarter of its space on the overhead.
func Holds(space int64) int64 { return (space - min(Overhead, space/4)) / Factor }

// Full reports whether err means that the disk or the user's quota is full.
func Full(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }
