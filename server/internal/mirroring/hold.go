package mirroring

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/mirror"
	"github.com/cachedserver/cached/server/shard/marks"
)

// A node holds its clients' writes to mirrored keys after it has started, and after it has seen no leader for
// outageAfter. It releases them if another node is not holding, because the cluster then had no outage. Otherwise it
// releases them when mirror.Group.CatchUp returns.

const (
	watchEvery = 100 * time.Millisecond

	// outageAfter is longer than a failover.
	outageAfter = 5 * time.Second
)

// hold is the state of that rule.
type hold struct {
	barrier admit.Barrier                // closed while writes are held
	covered atomic.Pointer[marks.Mirror] // the prefixes of all mirrors of values

	watching sync.Once
	watched  atomic.Bool // the barrier is meaningful
	ctx      context.Context
	stop     context.CancelFunc
	work     sync.WaitGroup
}

// Barrier returns the barrier at which writes wait if Holds reports one of their keys.
func (m *Mirrors) Barrier() *admit.Barrier { return &m.hold.barrier }

// Holds reports whether writes to a key wait while Barrier is closed.
func (m *Mirrors) Holds(key []byte) bool { return m.hold.covered.Load().Covers(key) }

// adoptHeld sets the prefixes to hold. A mirror that is added to a running cluster holds nothing until an outage.
func (m *Mirrors) adoptHeld(prefixes []string) {
	h := &m.hold
	h.covered.Store(&marks.Mirror{Prefixes: prefixes})
	if len(prefixes) == 0 {
		return
	}
	h.watching.Do(func() {
		if m.o.Joining() {
			h.barrier.Close(m.shards.Timeout())
		}
		h.work.Go(m.watchOutages)
		h.watched.Store(true)
	})
}

// watchOutages closes and opens the barrier until the node closes.
func (m *Mirrors) watchOutages() {
	h := &m.hold
	for available := time.Now(); ; {
		if time.Since(available) > outageAfter { // also if the process was suspended
			h.barrier.Close(m.shards.Timeout())
		}
		if h.barrier.Closed() {
			m.awaitRelease()
			if h.ctx.Err() != nil {
				return
			}
			h.barrier.Open()
			available = time.Now()
		}
		if led, _ := m.countLeaders(); led > 0 {
			available = time.Now()
		}
		if !pause(h.ctx, watchEvery) {
			return
		}
	}
}

// awaitRelease returns when the node may accept writes to mirrored keys, or closes.
func (m *Mirrors) awaitRelease() {
	h := &m.hold
	for len(h.covered.Load().Prefixes) > 0 {
		if led, _ := m.countLeaders(); led > 0 && (m.peerAcceptsWrites() || m.catchUp()) || !pause(h.ctx, watchEvery) {
			return
		}
	}
}

// catchUp waits for the other clusters. It returns false if this one has become unavailable meanwhile.
func (m *Mirrors) catchUp() (release bool) {
	h := &m.hold
	h.barrier.Close(m.shards.Timeout()) // the timeout may have passed while the cluster was unavailable
	m.o.Logger.Info("holding writes to mirrored keys until this cluster has caught up with the other regions")
	ctx, cancel := context.WithCancel(h.ctx)
	defer cancel()
	h.work.Go(func() { // the other nodes may not have replied at first
		for pause(ctx, time.Second) {
			if m.peerAcceptsWrites() {
				cancel()
			}
		}
	})
	err := m.senders.CatchUp(ctx, func() bool {
		led, all := m.countLeaders()
		return led == all
	})

	switch led, _ := m.countLeaders(); {
	case led == 0 || h.ctx.Err() != nil:
		return false
	case ctx.Err() != nil:
		m.o.Logger.Info("accepting writes to mirrored keys, as another node does")
	case err != nil:
		m.o.Logger.Warn("accepting writes to mirrored keys without having caught up; they can replace newer values in the other region", "why", err)
	default:
		m.o.Logger.Info("caught up with the other regions; accepting writes to mirrored keys")
	}
	return true
}

// countLeaders returns how many partitions have a leader, and how many there are.
func (m *Mirrors) countLeaders() (led, all int) {
	all = m.shards.Layout().Durable().Count()
	if m.o.Member.Node() == nil || !m.shards.Up() {
		return 0, all
	}
	for p := range all {
		if m.shards.HasLeader(p) {
			led++
		}
	}
	return led, all
}

// peerAcceptsWrites reports whether another node runs the mirrors and holds no writes.
func (m *Mirrors) peerAcceptsWrites() (accepts bool) {
	m.o.Member.AskPeers(membership.CallMirrors, nil, func(answer []byte) bool {
		var list []mirror.Figures
		accepts = json.Unmarshal(answer, &list) == nil && slices.ContainsFunc(list, func(f mirror.Figures) bool { return !f.Holding })
		return accepts
	})
	return accepts
}

// pause waits for d, and returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
