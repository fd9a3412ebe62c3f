package watch

import (
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/overload"
)

// CPUOverload returns the source of a sustained overload of this node, or overload.None.
func (w *Watcher) CPUOverload() overload.Source {
	if w.options.CPUWatcher == nil {
		return overload.None
	}
	return w.options.CPUWatcher.Overload()
}

func (w *Watcher) cpuShortage() overload.Source {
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

func (p *peerOverloads) note(now time.Duration, id meta.NodeID, s overload.Source) {
	if s == overload.None {
		p.latest.Delete(id)
	} else {
		p.latest.Store(id, peerOverload{s, now})
	}
}

func (p *peerOverloads) of(now time.Duration, id meta.NodeID) overload.Source {
	v, _ := p.latest.Load(id)
	if o, ok := v.(peerOverload); ok && now-o.at <= health.Window {
		return o.source
	}
	return overload.None
}

// OverloadOf returns the overload that a peer has reported recently.
func (w *Watcher) OverloadOf(id meta.NodeID) overload.Source { return w.overloads.of(w.proc.Now(), id) }
