package cluster

import (
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/overload"
)

// CPUWatcher reports whether the node is short of CPU. Its methods must not block.
type CPUWatcher interface {
	// Overload returns the source of a sustained overload, or overload.None.
	Overload() overload.Source
	// Shortage is like Overload, but also reports a lack of CPU that has only just begun.
	Shortage() overload.Source
}

func (w *watcher) cpuOverload() overload.Source {
	if w.options.CPUWatcher == nil {
		return overload.None
	}
	return w.options.CPUWatcher.Overload()
}

func (w *watcher) cpuShortage() overload.Source {
	if w.options.CPUWatcher == nil {
		return overload.None
	}
	return w.options.CPUWatcher.Shortage()
}

// peerOverloads remembers the overloads in health messages, because an overloaded node may miss the
// timeout of a status request.
type peerOverloads struct {
	latest sync.Map // NodeID to peerOverload
}

type peerOverload struct {
	source overload.Source
	at     time.Duration
}

func (p *peerOverloads) note(now time.Duration, id NodeID, s overload.Source) {
	if s == overload.None {
		p.latest.Delete(id)
	} else {
		p.latest.Store(id, peerOverload{s, now})
	}
}

func (p *peerOverloads) of(now time.Duration, id NodeID) overload.Source {
	v, _ := p.latest.Load(id)
	if o, ok := v.(peerOverload); ok && now-o.at <= health.Window {
		return o.source
	}
	return overload.None
}

// judgeOverload reports the overloaded nodes. It runs first, because overload causes other problems.
func (g *statusBuilder) judgeOverload() {
	for _, n := range g.out.Nodes {
		if n.Overload != overload.None {
			g.problem(false, n.Overload.Remedy(), "%s", n.Overload.Describe("node "+n.ID))
		}
	}
}

// unlessOverloaded returns the remedy for late or missing replies, unless the overload of a suspect explains them.
func (g *statusBuilder) unlessOverloaded(remedy string, suspects ...NodeID) string {
	for _, n := range g.out.Nodes {
		if n.Overload != overload.None && slices.Contains(suspects, n.ID) {
			return "first relieve the CPU overload of node " + n.ID + ", which can cause this problem. " + keepRunning
		}
	}
	return remedy
}

// overloadOf returns the overload that a peer has reported recently.
func (w *watcher) overloadOf(id NodeID) overload.Source { return w.overloads.of(w.proc.Now(), id) }
