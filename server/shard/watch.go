package shard

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/store"
)

// Watch guards a key on the node that leads its partition.
func (l *Log) Watch(db *store.DB, now int64, key []byte) (engine.Guard, error) {
	if !l.up.Load() {
		return engine.Guard{}, errDown
	}
	p := l.partOf(key)
	for end := time.Now().Add(l.timeout()); ; time.Sleep(retryEvery) {
		if l.leads(p) {
			taken := make(chan *engine.Guard, 1)
			l.parts[p].watch(db, key, func(g *engine.Guard) { taken <- g })
			if g := <-taken; g != nil {
				return *g, nil
			}
		}
		if g, ok := l.watchThere(db.Index(), p, key, end); ok {
			return g, nil
		}
		if time.Now().After(end) && l.hasLeader(p) {
			return engine.Guard{}, l.blameDisks(p, errLocked)
		}
		if time.Now().After(end) || l.noMajority(p) || l.closed.Load() {
			return engine.Guard{}, l.blameDisks(p, errDown)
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
func (pt *partition) guardTerm() uint64 { return pt.log.cluster.Epoch(pt.p)<<40 + pt.leadTerm() }

// watchNow is watch that does not wait.
func (pt *partition) watchNow(db *store.DB, key []byte, keys keySet) *engine.Guard {
	l := pt.log
	gate, admitted := pt.admitKeys(keys, true)
	term := pt.guardTerm()
	if !pt.leads.Load() || !admitted || !l.cluster.Readable(pt.p) {
		return nil
	}
	g := l.engine.Watch(db, pt.now(), key)
	g.Home, g.Term = l.origin, term
	if pt.gate.Load() == gate && l.cluster.LeaseHolds(pt.p) {
		return &g
	}
	l.engine.Unwatch(1)
	return nil
}

func (l *Log) watchThere(db, p int, key []byte, till time.Time) (g engine.Guard, ok bool) {
	node := l.remoteLeader(p)
	if node == "" {
		return g, false
	}
	body := binary.AppendUvarint(nil, uint64(p))
	body = binary.AppendUvarint(body, uint64(db))
	answer, err := l.ask(node, p, callWatch, append(body, key...), till)
	if err != nil || len(answer) == 0 {
		return g, false
	}
	r := pack.Reader{Rest: answer}
	g = engine.ReadGuard(&r)
	return g, !r.Bad
}

func (l *Log) serveWatch(_ cluster.NodeID, body []byte, reply func([]byte)) {
	d := pack.Reader{Rest: body}
	p, n := int(d.Uvarint()), int(d.Uvarint())
	if d.Bad || p >= len(l.parts) || n >= l.ks.Databases() {
		reply(nil)
		return
	}
	db := l.ks.View()
	db.Select(n)
	l.parts[p].watch(db, d.Rest, func(g *engine.Guard) {
		if g == nil {
			reply(nil)
			return
		}
		l.engine.Lend(g, time.Now())
		reply(g.Append(nil))
	})
}

// Unwatch gives guards back that were taken here; those of others end by themselves.
func (l *Log) Unwatch(list []engine.Guard) {
	n := 0
	for i := range list {
		if list[i].Home == l.origin {
			n++
		}
	}
	l.engine.Unwatch(n)
}

// anyVoid reports whether one of the guards was taken under another leadership.
func (pt *partition) anyVoid(guards []engine.Guard) bool {
	return slices.ContainsFunc(guards, func(g engine.Guard) bool { return g.Home != pt.log.origin || g.Term != pt.guardTerm() })
}
