package shard

import (
	"encoding/binary"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/engine"
)

// A read cannot wait for evictions while it holds a stripe. So a large read on a full node stops before it
// allocates (command.Postponement), waits until the leader and the client's node have freed memory, and runs again.

// answerMargin is the spare capacity of a long answer. It lets the answer become a message without a copy.
const answerMargin = 64 << 10

// readIfRoom runs a read, and reports false if the read must wait for memory.
func readIfRoom(e *engine.Engine, c *engine.Call) bool {
	p := &c.Budget.Postponement
	p.Allowed, p.Needed = true, 0
	e.Read(c)
	p.Allowed = false
	return p.Needed == 0
}

// postponeRead frees the memory that a read-only batch needs, and then runs the batch again.
func (pt *partition) postponeRead(b *batch) {
	l := pt.log
	// Each attempt asks for at least half as much again, which bounds their number.
	need := max(b.room.Needed, b.room.Freed*3/2)
	b.room.Freed, b.room.Needed, b.answer = need, 0, nil
	retry := func() {
		late, freed := time.After(roomWithin), make(chan struct{})
		if b.from == "" || l.cluster.Feature() < meta.FeatureRelease6 {
			close(freed)
		} else {
			body := binary.AppendUvarint(nil, uint64(need/copiesInTransit))
			l.cluster.CallAsync(b.from, callRoom, body, func([]byte, error) { close(freed) })
		}
		l.freeMemory(need, time.Now())
		select {
		case <-freed:
		case <-late:
		}
		pt.read(b)
	}
	if !l.background.begin(retry) {
		b.done(b, errNotLogged)
	}
}
