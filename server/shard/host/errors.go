package host

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cachedserver/cached/protocol"
)

// What clients are told.
const (
	ErrDown           = protocol.Error("CLUSTERDOWN The partition of the key has no leader" + unchanged)
	ErrLocked         = protocol.Error("TRYAGAIN Timeout locking the partitions that hold the keys. One partition has no leader or is locked by another transaction" + unchanged)
	ErrUnknownOutcome = protocol.Error("UNKNOWNOUTCOME The write may or may not take effect: the partition's leader was lost before it replied")
	ErrLost           = protocol.Error("CLUSTERDOWN The partition of the key has no leader that this node can reach; retry, or run cached status")
)

// ErrDisksFull is the reply to a request that was refused because the WAL cannot be written.
const ErrDisksFull = protocol.Error("MISCONF Errors writing to the WAL on a majority of nodes, so writes are disabled. Free up disk space; cached status names the nodes")

const errUnknownDisks = protocol.Error("UNKNOWNOUTCOME The write may or may not take effect: a majority of nodes cannot write to the WAL. Free up disk space; cached status names the nodes")

const errDownDisks = protocol.Error("CLUSTERDOWN The partition of the key has no leader, and too many nodes cannot write to the WAL to elect one. Free up disk space" + unchanged)

// ErrNeedsScripts is the result of Options.Run for a batch that names a script which this node has not cached.
// The batch is sent again with engine.Batch.SendScripts.
var ErrNeedsScripts = errors.New("the leader has not cached the script")

// IsLockTimeout reports whether an error message says that a request has changed nothing because it could not
// lock its partitions in time.
func IsLockTimeout(message string) bool { return strings.HasPrefix(message, string(ErrLocked)) }

// SeveralSlots adds to a refusal of keys in several slots what a client can do that does
// not know slots. keys: the command names some.
func SeveralSlots(refusal error, keys bool) protocol.Error {
	way := "use a cluster with --partitions 1."
	if keys {
		way = "give the keys the same {tag}, or " + way
	}
	return protocol.Error(strings.TrimSuffix(refusal.Error(), ".") + "; " + way)
}

// unchanged ends what refuses a write that no partition has done.
const unchanged = "; nothing was changed"

// UnknownOutcomePrefix is what the error of a write begins with that may have been applied.
var UnknownOutcomePrefix = []byte("-UNKNOWNOUTCOME ")

// ErrPartialWrite is of a write that some partitions have done, though another answers with a refusal.
func ErrPartialWrite(refusal protocol.Error) protocol.Error {
	why, _ := strings.CutSuffix(string(refusal), unchanged)
	return protocol.Error("UNKNOWNOUTCOME Some of the partitions applied the write and others refused it: " + why)
}

const textLongWrite = "ERR A write of "

// IsLongWrite tells whether a write was refused for its length.
func IsLongWrite(text string) bool { return strings.HasPrefix(text, textLongWrite) }

// ErrLongWrite is of a write over the bound that SetLargestWrite has set.
func ErrLongWrite(bytes, bound int64) protocol.Error {
	return protocol.Error(fmt.Sprintf(textLongWrite+"%d bytes is longer than the %d bytes that cluster-max-write allows"+unchanged, bytes, bound))
}

// ErrNoRoom refuses a large write for which evictions cannot make room.
func ErrNoRoom(needs, room int64) protocol.Error {
	return protocol.Error(fmt.Sprintf("%s The write needs %d bytes, but at most %d bytes would be free after evicting keys. Write a smaller value or raise maxmemory.",
		string(protocol.ErrOOM), needs, room))
}

var ErrNotLogged = errors.New("the write was not added to the replication log")

// ErrLogFull ends a write that has waited too long for space in the log, or that finds too many others waiting.
var ErrLogFull = fmt.Errorf("%w because the log is full", ErrNotLogged)

// ErrLogFullReply is the client's error for ErrLogFull.
const ErrLogFullReply = protocol.Error("TRYAGAIN The replication log of the key's partition is full because a replica is slow or resyncing" + unchanged)

// ErrFenced is the reply to a write in a fenced cluster.
const ErrFenced = protocol.Error("READONLY The cluster refuses writes because of FEED FENCE or a migration cutover. To accept writes again, run FEED UNFENCE")

// DeferredError is the result of a request that has had no effect, and needs a turn for that many bytes.
type DeferredError int64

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
