package claim

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/reserve"
)

// The functions in this file depend only on their arguments. All sizes are in bytes.

const (
	// largeRequest is the size above which a request waits for its turn before the rest of it is read.
	largeRequest = 64 << 10
	// reserveAhead limits a reservation to a multiple of the bytes received, because announcing a length is free.
	reserveAhead = 16
	// requestSlack is the part of the clients' memory that the largest request leaves for other buffers.
	requestSlack = 64 << 10
	// QueueStep is how far the queue of a transaction may grow ahead of eviction.
	QueueStep = 256 << 10
	// unknownReply is the least guess for keys whose size this node does not know.
	unknownReply = 8 * reserve.ShortReply
	// deleteRoute lists the copies of an ordinary deletion in a cluster.
	deleteRoute = reserve.Appended | reserve.Detached | reserve.Sent | reserve.Logged
)

// Incoming has the facts of a request that is still arriving.
type Incoming struct {
	Cmd    *command.Command // nil if it is not known
	DB     int
	Size   int64 // as far as the client has announced it
	Queued int64 // memory of the client's transaction

	InMulti       bool
	Authenticated bool
	NoEvict       bool // set by CLIENT NO-EVICT
}

// likelySize returns the size by which an incomplete request is judged. projected is its size if the remaining
// arguments are like the earlier ones. pressed means that incomplete requests already take too much memory.
func likelySize(in Incoming, received, projected int64, pressed bool) int64 {
	switch {
	case pressed && in.InMulti: // the size of a transaction is unknown until it ends
		return max(in.Size, projected, 2*largeRequest)
	case pressed || received > largeRequest:
		return max(in.Size, projected)
	}
	return in.Size
}

// requestLimit returns the size of the largest request, or 0 if there is no limit. clientBound is the memory that
// all clients may hold, and applies only if bounded is set.
func requestLimit(maxMemory, clientBound int64, bounded bool) int64 {
	switch {
	case maxMemory == 0:
		return 0
	case bounded:
		return min(reserve.PartialRequests.Of(maxMemory), clientBound) - requestSlack
	}
	return reserve.PartialRequests.Of(maxMemory) - requestSlack
}

// largestWrite returns the size of the largest write for which a node can make room.
func largestWrite(free, evictable, maxMemory int64, clustered bool) int64 {
	if !clustered {
		return free + evictable
	}

	// The leader admits a write with a margin of an eighth, while its log entry is in memory as well.
	withEntry := func(room int64) int64 { return room * 8 / 17 }
	return max(withEntry(free), min(withEntry(free+evictable), reserve.Eviction.Of(maxMemory)))
}

// longBytes returns the reservation of a long command whose buffers hold buffered bytes. The buffers themselves are
// charged to the client.
func longBytes(in Incoming, route reserve.Route, buffered, maxMemory int64) int64 {
	// The copies of any other command are reserved when it runs, if it ever does.
	total := in.Size
	if !in.InMulti && in.Cmd.Is(command.DenyOOM) {
		total += reserve.Estimate(in.Size, route, maxMemory)
	}
	return max(min(total, reserveAhead*buffered)-buffered, 0)
}

// batchBytes returns the reservation of a transaction or script, given the size of its arguments, of their copies and
// of its results. It returns 0 if the batch is too small to wait.
func batchBytes(size, copies, results, maxMemory int64, clustered bool) int64 {
	if clustered && size > reserve.Eviction.Of(maxMemory) { // a cluster runs it only if the memory is free
		copies = 0
	}
	if maxMemory == 0 || copies < reserve.Slack && results == 0 {
		return 0
	}
	return min(copies, size+reserve.Eviction.Of(maxMemory)) + results
}

// scriptReply guesses the reply of a script whose keys hold stored bytes. unknown is the guess for undeclared keys.
// Most scripts return little of their keys, so the guess is 0 if the last one was refuted.
func scriptReply(stored, unknown int64, declared, refuted bool) int64 {
	switch {
	case refuted:
		return 0
	case declared:
		return stored
	}
	return max(stored, unknown)
}

// DefersTransaction reports whether a leader may defer the reply of a transaction with the given number of WATCH guards.
// A guarded transaction calls GuessReply instead, because only its leader could renew the guards for a second attempt.
func DefersTransaction(guards int) bool { return guards == 0 }

// PacksDeletion reports whether the copies of a deletion would displace so many keys that a cluster should compress it.
// over is the memory by which the node exceeds its limit, and is negative while memory is free.
func PacksDeletion(size, over, maxMemory int64) bool {
	return deleteRoute.Copies()*size > max(-over, 0)+reserve.PlainDeletion.Of(maxMemory)
}

// LargeQueue reports whether EXEC should leave each command of a queue to the collector once it has run.
func LargeQueue(bytes int64) bool { return bytes > reserve.Slack }

// GarbageStep returns how much of such a queue EXEC may free before it reports the garbage.
func GarbageStep(maxMemory int64) int64 { return reserve.GCHeadroom.Of(maxMemory) }

// LongReply reports whether a script that has received such a reply may also unwind for its Lua values and its result.
func LongReply(bytes int) bool { return bytes >= reserve.Slack }
