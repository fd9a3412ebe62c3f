package replica

import (
	"errors"
	"sync/atomic"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// commitTime logs an empty batch, and then runs the read b at the committed time.
// ../machine/DESIGN.md explains why, and tests/model/expiry.pml checks the rules.
func (r *Replica) commitTime(b *Request) {
	var ended atomic.Bool // see takeHeldReads
	r.push(&Request{
		Batch: wire.Batch{Flags: wire.FlagWrites}, commitsTime: true,
		Deadline: r.host.Deadline(),
		Done: func(err error) {
			switch {
			case ended.Swap(true):
			case errors.Is(err, protocol.ErrBusy):
				b.SetAnswer(wire.Refuse(b.Count, protocol.ErrBusy))
				b.Done(nil)
			case errors.Is(err, host.ErrLogFull) && !r.ReadOnly():
				b.Done(host.ErrLogFull)
			case err != nil:
				b.Done(host.ErrNotLogged)
			default:
				b.timeCommitted = true
				r.read(b)
			}
		},
	}, false)
}

// ExpiryLags reports whether data may have expired more than grace ms ago, and this node can have it deleted now.
func (r *Replica) ExpiryLags(grace int64) bool {
	return r.host.Keyspace.DueIn(r.p) < r.Clock.Now()-grace && r.gate.Load()&1 == 0 && (r.Leads() || r.Clock.HasExpired())
}

// CheckExpiry starts deleting expired data. If a deadline has passed by the node's time but not by the committed time,
// the leader proposes a tick.
func (r *Replica) CheckExpiry() {
	switch {
	case r.host.Keyspace.DueIn(r.p) >= r.Clock.Now():
	case r.Clock.HasExpired():
		host.Signal(r.shared.ExpiryDue)
	case r.Leads():
		r.proposeUnqueued(wire.KindTick, nil, nil)
	}
}

// ExpireSome deletes a limited amount of expired data, and reports whether more remains. During a speculation it
// excludes runs and rollbacks instead of waiting for the gate, which a stream of scripts keeps shut.
func (r *Replica) ExpireSome(limit int) (more bool) {
	if r.Leads() && (r.host.Sealed() || !r.Settled()) { // two partitions may hold a key, and only its owner publishes the expiry
		return false
	}
	if r.gate.Load()&1 != 0 {
		if !r.applyMu.TryLock() {
			return false
		}
		defer r.advanceLater() // another goroutine may have found applyMu held
		defer r.applyMu.Unlock()
	}
	r.Clock.expiryMu.Lock()
	defer r.Clock.expiryMu.Unlock()
	return r.host.Keyspace.ExpireIn(r.p, r.Clock.Committed()-1, limit)
}
