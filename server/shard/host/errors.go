package host

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Replies to requests that found no leader, lost it, or timed out.
const (
	ErrDown           = protocol.Error("CLUSTERDOWN The partition of the key has no leader" + unchanged)
	ErrLocked         = protocol.Error("TRYAGAIN Timeout locking the partitions that hold the keys. One partition has no leader or is locked by another transaction" + unchanged)
	ErrUnknownOutcome = wire.ErrUnknownOutcome
	ErrLost           = protocol.Error("CLUSTERDOWN The partition of the key has no leader that this node can reach; retry, or run cached status")
)

// ErrReplyLost is the reply to a read that shared a batch with writes, if a retry cannot get its result.
const ErrReplyLost = protocol.Error("TRYAGAIN The reply to this read was lost with the partition's leader; retry it")

// ErrWatchTableFull is the reply to a WATCH for which another node has no memory.
const ErrWatchTableFull = protocol.Error("OOM the node that holds the key is tracking too many watched keys; retry later or watch fewer keys")

// ErrDisksFull is the reply to a request that was refused because the WAL cannot be written.
const ErrDisksFull = protocol.Error("MISCONF Errors writing to the WAL on a majority of nodes, so writes are disabled. Free up disk space; cached status names the nodes")

// ErrNoDiskSpace is the reply to a write that adds data while the remaining disk space is kept for deletions.
const ErrNoDiskSpace = protocol.Error("MISCONF The disks of a majority of nodes are full or have no room for the next snapshot, so writes that add data are disabled. Delete keys or free up disk space; cached status names the nodes")

const errUnknownDisks = protocol.Error("UNKNOWNOUTCOME The write may or may not take effect: a majority of nodes cannot write to the WAL. Free up disk space; cached status names the nodes")

const errDownDisks = protocol.Error("CLUSTERDOWN The partition of the key has no leader, and too many nodes cannot write to the WAL to elect one. Free up disk space" + unchanged)

// ErrNeedsScripts is the result of a forwarded batch that names a script which the leader has not cached. The batch is
// sent again with engine.Batch.SendScripts.
var ErrNeedsScripts = errors.New("the leader has not cached the script")

// IsLockTimeout reports whether an error message says that a request has changed nothing because it could not
// lock its partitions in time.
func IsLockTimeout(message string) bool { return strings.HasPrefix(message, string(ErrLocked)) }

// SeveralSlots adds advice for non-cluster clients to a cross-slot error. keys is true if the command names keys.
func SeveralSlots(refusal error, keys bool) protocol.Error {
	way := "use a cluster with --partitions 1."
	if keys {
		way = "give the keys the same {tag}, or " + way
	}
	return protocol.Error(strings.TrimSuffix(refusal.Error(), ".") + "; " + way)
}

// unchanged is the suffix of errors for writes that no partition has applied.
const unchanged = "; nothing was changed"

// UnknownOutcomePrefix starts the error reply to a write that may have been applied.
var UnknownOutcomePrefix = []byte("-UNKNOWNOUTCOME ")

// ErrPartialWrite returns the error for a write that some partitions applied and another refused.
func ErrPartialWrite(refusal protocol.Error) protocol.Error {
	why, _ := strings.CutSuffix(string(refusal), unchanged)
	return protocol.Error(textPartialWrite + why)
}

const textPartialWrite = "UNKNOWNOUTCOME Some of the partitions applied the write and others refused it: "

// IsPartialWrite reports whether an error comes from ErrPartialWrite.
func IsPartialWrite(err protocol.Error) bool { return strings.HasPrefix(string(err), textPartialWrite) }

const textLongWrite = "ERR A write of "

// IsLongWrite reports whether an error message comes from ErrLongWrite.
func IsLongWrite(text string) bool { return strings.HasPrefix(text, textLongWrite) }

// ErrLongWrite returns the error for a write that exceeds the limit of SetLargestWrite.
func ErrLongWrite(bytes, bound int64) protocol.Error {
	return protocol.Error(fmt.Sprintf(textLongWrite+"%d bytes is longer than the %d bytes that cluster-max-write allows"+unchanged, bytes, bound))
}

// ErrNoRoom refuses a large write for which evictions cannot make room.
func ErrNoRoom(needs, room int64) protocol.Error {
	return protocol.Error(fmt.Sprintf("%s The write needs %d bytes, but at most %d bytes would be free after evicting keys. Write a smaller value or raise maxmemory.",
		string(protocol.ErrOOM), needs, room))
}

// ErrNotLogged is the result of an attempt that had no effect and can be retried.
var ErrNotLogged = errors.New("the write was not added to the replication log")

// ErrLogFull ends a write that has waited too long for space in the log, or that finds too many others waiting.
var ErrLogFull = fmt.Errorf("%w because the log is full", ErrNotLogged)

// ErrLogFullReply is the client's error for ErrLogFull.
const ErrLogFullReply = protocol.Error("TRYAGAIN The replication log of the key's partition is full because a replica is slow or resyncing" + unchanged)

// ErrFenced is the reply to a write in a fenced cluster.
const ErrFenced = protocol.Error("READONLY The cluster refuses writes because of FEED FENCE or a migration cutover. To accept writes again, run FEED UNFENCE")

// DeferredError is the result of a request that has had no effect, and needs a turn for that many bytes.
type DeferredError int64

// Error implements error.
func (DeferredError) Error() string { return "the reply is waiting for memory" }

// DeferredBytes returns the size in a DeferredError, or 0 for any other error.
func DeferredBytes(err error) int64 {
	if err == nil {
		return 0
	}
	var size DeferredError
	errors.As(err, &size)
	return int64(size)
}
