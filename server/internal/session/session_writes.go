package session

import (
	"math"
	"math/bits"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
)

// ownWrites records when a session's writes were acknowledged, so that its stale reads can see them
// (server/shard/localread/ownwrites.go). Times are on the cluster node's clock.
type ownWrites struct {
	last time.Duration
	// byBucket replaces last from the first stale read on. Other sessions need not hash their keys.
	byBucket *[writeBuckets]time.Duration

	inFlight  uint64 // the buckets of the submitted writes
	pipelined uint64 // the buckets written since the session last ran out of input

	slots writtenSlots // only on the cluster port
}

const (
	writeBuckets = 64
	allBuckets   = math.MaxUint64
)

func writeBucket(key []byte) uint64 { return xxhash.Sum64(key) % writeBuckets }

// LastWrite implements engine.WriteHistory.
func (w *ownWrites) LastWrite(key []byte) (at time.Duration, pipelined bool) {
	if w.byBucket == nil {
		w.byBucket = new([writeBuckets]time.Duration)
		for i := range w.byBucket {
			w.byBucket[i] = w.last
		}
	}
	i := writeBucket(key)
	return w.byBucket[i], w.pipelined&(1<<i) != 0
}

// noteWrite records a submitted command if it may write.
func (s *session) noteWrite(cmd *command.Command, args [][]byte) {
	switch w := &s.writes; {
	case cmd.Is(command.Read):
	case !cmd.Is(command.Write) && !request.RunsScript(cmd) && !s.srv.locals[cmd.ID()].exec:
	case w.byBucket != nil && cmd.OneKey() != 0:
		w.inFlight |= 1 << writeBucket(args[cmd.OneKey()])
	default:
		w.inFlight = allBuckets
	}
}

// acknowledgeWrites records that the session's calls have been answered.
func (s *session) acknowledgeWrites() {
	w := &s.writes
	if w.inFlight != 0 && s.srv.clustered && s.srv.member.Node() != nil {
		w.last = s.srv.member.Node().Now()
		for left := w.inFlight; left != 0 && w.byBucket != nil; left &= left - 1 {
			w.byBucket[bits.TrailingZeros64(left)] = w.last
		}
		w.pipelined |= w.inFlight
	}
	w.inFlight = 0
	s.forgetPipelinedWrites(s.conn.InputSize())
}

// forgetPipelinedWrites records the end of a pipeline if the session has answered all its input.
func (s *session) forgetPipelinedWrites(unparsed int) {
	if unparsed == 0 && s.wait.call.Load() == nil && s.writes.pipelined != 0 && !s.conn.Unread() {
		s.writes.pipelined = 0
	}
}
