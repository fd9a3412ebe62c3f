package shard

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/store"
)

// Watch guards a key on the node that leads its partition.
func (l *Log) Watch(db *store.DB, now int64, key []byte) (engine.Guard, error) {
	if !l.host.Up() {
		return engine.Guard{}, host.ErrDown
	}
	p := l.host.Layout().Of(key)
	for end := time.Now().Add(l.host.Timeout()); ; time.Sleep(retryEvery) {
		if l.leaders.Leads(p) {
			taken := make(chan *engine.Guard, 1)
			l.parts[p].watch(db, key, func(g *engine.Guard) { taken <- g })
			if g := <-taken; g != nil {
				return *g, nil
			}
		}
		if g, ok := l.watchThere(db.Index(), p, key, end); ok {
			return g, nil
		}
		if time.Now().After(end) && l.leaders.HasLeader(p) {
			return engine.Guard{}, l.leaders.BlameDisks(p, host.ErrLocked)
		}
		if time.Now().After(end) || l.leaders.NoMajority(p) || l.host.Closed() {
			return engine.Guard{}, l.leaders.BlameDisks(p, host.ErrDown)
		}
	}
}

// watch guards a key of a partition that this node leads, and calls done once; with nil if it could not. While the
// key has an uncommitted change it waits as a read does.
func (pt *partition) watch(db *store.DB, key []byte, done func(*engine.Guard)) {
	keys := keySetOf(key)
	if g := pt.watchNow(db, key, keys); g != nil {
		done(g)
		return
	}
	key = slices.Clone(key)
	pt.behindRuns(keys, true, func() { done(pt.watchNow(db, key, keys)) })
}

// guardTerm identifies this node's leadership. It includes the epoch, because terms start again in a new one.
func (pt *partition) guardTerm() uint64 { return pt.log.host.Cluster.Epoch(pt.p)<<40 + pt.leadTerm() }

// watchNow is watch that does not wait.
func (pt *partition) watchNow(db *store.DB, key []byte, keys keySet) *engine.Guard {
	l := pt.log
	gate, admitted := pt.admitKeys(keys, true)
	term := pt.guardTerm()
	if !pt.Leads() || !admitted || !l.host.Cluster.Readable(pt.p) {
		return nil
	}
	g := l.host.Engine.Watch(db, pt.now(), key)
	g.Home, g.Term = l.host.Origin(), term
	if pt.gate.Load() == gate && l.host.Cluster.LeaseHolds(pt.p) {
		return &g
	}
	l.host.Engine.Unwatch(1)
	return nil
}

func (l *Log) watchThere(db, p int, key []byte, till time.Time) (g engine.Guard, ok bool) {
	body := binary.AppendUvarint(nil, uint64(p))
	body = binary.AppendUvarint(body, uint64(db))
	answer := <-l.leaders.Ask(p, host.CallWatch, append(body, key...), clock.SteadyAt(till))
	if len(answer) == 0 {
		return g, false
	}
	r := pack.Reader{Rest: answer}
	g = engine.ReadGuard(&r)
	return g, !r.Bad
}

func (l *Log) serveWatch(_ cluster.NodeID, body []byte, reply func([]byte)) {
	d := pack.Reader{Rest: body}
	p, n := int(d.Uvarint()), int(d.Uvarint())
	if d.Bad || !l.host.Layout().Has(p) || n >= l.host.Keyspace.Databases() {
		reply(nil)
		return
	}
	db := l.host.Keyspace.View()
	db.Select(n)
	l.parts[p].watch(db, d.Rest, func(g *engine.Guard) {
		if g == nil {
			reply(nil)
			return
		}
		l.host.Engine.Lend(g, time.Now())
		reply(g.Append(nil))
	})
}

// Unwatch gives guards back that were taken here; those of others end by themselves.
func (l *Log) Unwatch(list []engine.Guard) {
	n := 0
	for i := range list {
		if list[i].Home == l.host.Origin() {
			n++
		}
	}
	l.host.Engine.Unwatch(n)
}

// anyVoid reports whether one of the guards was taken under another leadership.
func (pt *partition) anyVoid(guards []engine.Guard) bool {
	return slices.ContainsFunc(guards, func(g engine.Guard) bool { return g.Home != pt.log.host.Origin() || g.Term != pt.guardTerm() })
}
