package server

import (
	"fmt"
	"slices"
	"sync"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// signals tell calls that block on keys of several partitions when a key may have something for
// them. For each key there is one call at the leader of its partition (multikey.WaitOf says
// which), however many wait for it here. When it ends, those who wait try again: one after the other
// where each would take something, in order of arrival, so that an element costs a transaction a
// node and not one for each who waits.
type signals struct {
	srv *Server

	mu  sync.Mutex
	all map[string]*signal // guarded by mu; by database and call
}

// signal waits for a key. Its fields are guarded by signals.mu.
type signal struct {
	name    string
	db      int
	args    [][]byte
	waiting []*spanningWait // in order of arrival; none is over
	sent    engine.Inflight // nil: the call has ended, and nobody is idle who waits
}

// add has a call hear of a key.
func (h *signals) add(w *spanningWait, args [][]byte) *signal {
	h.mu.Lock()
	defer h.mu.Unlock()
	name := fmt.Sprintf("%d %q", w.db, args)
	g := h.all[name]
	if g == nil {
		if h.all == nil {
			h.all = map[string]*signal{}
		}
		g = &signal{name: name, db: w.db, args: args}
		h.all[name] = g
	}
	g.waiting = append(g.waiting, w)
	return g
}

// listen sends the signals that have ended: somebody waits for them who does nothing else.
func (h *signals) listen(list []*signal) {
	h.mu.Lock()
	for _, g := range list {
		if g.sent == nil && len(g.waiting) > 0 {
			h.send(g)
		}
	}
	h.mu.Unlock()
	h.srv.shards.Flush()
}

// remove has a call hear of keys no more. The others who wait for them go on.
func (h *signals) remove(w *spanningWait, list []*signal) {
	h.mu.Lock()
	for _, g := range list {
		g.waiting = slices.DeleteFunc(g.waiting, func(o *spanningWait) bool { return o == w })
		if len(g.waiting) == 0 {
			delete(h.all, g.name)
			if g.sent != nil {
				g.sent.Abandon()
			}
		}
	}
	h.mu.Unlock()
	h.listen(list)
}

// send begins the call. Called with mu held.
func (h *signals) send(g *signal) {
	c := &engine.Call{Call: command.Call{Args: g.args, DB: h.srv.ks.View(), Now: h.srv.clock.Millis(), Settings: h.srv.settings.Load()}}
	c.Cmd, _ = h.srv.ofNodes.Resolve(g.args)
	c.DB.Select(g.db)
	f := h.srv.log.NewInflight()
	c.Inflight, c.Out = f, f.Out()
	g.sent = f
	h.srv.log.Read(c) // one that is refused at once has its reply in f, too
	f.Submit(func() { go h.ended(g, f) })
}

// ended is called when the call has ended: the key may have something, or the partition has no leader,
// which those who wait find as well; or nobody waited any more.
func (h *signals) ended(g *signal, f engine.Inflight) {
	h.mu.Lock()
	g.sent = nil
	waiting := slices.Clone(g.waiting)
	h.mu.Unlock()
	var out protocol.Writer
	f.Complete(&out, func(int, *protocol.Writer, int) {})
	all := g.args[0][0] != '~' // it reads, and takes nothing from the others
	for _, w := range waiting {
		if w.try() && !all {
			return
		}
	}
}
