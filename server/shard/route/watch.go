package route

import (
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/store"
)

// Watch guards a key on the node that leads its partition.
func (rt *Router) Watch(db *store.DB, now int64, key []byte) (engine.Guard, error) {
	pass, entered := rt.host.Enter()
	defer pass.Leave()
	if !rt.host.Up() || !entered {
		return engine.Guard{}, host.ErrDown
	}
	p := rt.host.Layout().Of(key)
	for end := time.Now().Add(rt.host.Timeout()); ; time.Sleep(retryEvery) {
		if rt.leaders.Leads(p) {
			taken := make(chan *engine.Guard, 1)
			rt.replicas[p].Watch(db, key, func(g *engine.Guard) { taken <- g })
			if g := <-taken; g != nil {
				return *g, nil
			}
		}
		if g, ok := rt.watchRemote(db.Index(), p, key, end); ok {
			return g, nil
		}
		if time.Now().After(end) && rt.leaders.HasLeader(p) {
			return engine.Guard{}, rt.leaders.BlameDisks(p, host.ErrLocked)
		}
		if time.Now().After(end) || rt.leaders.NoMajority(p) || rt.host.Closed() {
			return engine.Guard{}, rt.leaders.BlameDisks(p, host.ErrDown)
		}
	}
}

func (rt *Router) watchRemote(db, p int, key []byte, till time.Time) (g engine.Guard, ok bool) {
	body := pack.AppendUvarints(nil, rt.host.Stamp(uint64(p)), uint64(db))
	answer := <-rt.leaders.Ask(p, host.CallWatch, append(body, key...), clock.SteadyAt(till))
	in := pack.Reader{Rest: answer}
	g = engine.ReadGuard(&in)
	return g, !in.Bad
}

func (rt *Router) serveWatch(_ cluster.NodeID, body []byte, reply func([]byte)) {
	d := pack.Reader{Rest: body}
	partition, current := rt.host.Unstamp(d.Uvarint())
	p, n := int(partition), int(d.Uvarint())
	if d.Bad || !current || !rt.host.Layout().Has(p) || n >= rt.host.Keyspace.Databases() {
		reply(nil)
		return
	}
	db := rt.host.Keyspace.View()
	db.Select(n)
	rt.replicas[p].Watch(db, d.Rest, func(g *engine.Guard) {
		if g == nil {
			reply(nil)
			return
		}
		rt.host.Engine.Lend(g, time.Now())
		reply(g.Append(nil))
	})
}

// Unwatch releases the guards that were taken on this node. Those on other nodes expire.
func (rt *Router) Unwatch(list []engine.Guard) {
	n := 0
	for i := range list {
		if list[i].Home == rt.host.Origin() {
			n++
		}
	}
	rt.host.Engine.Unwatch(n)
}
