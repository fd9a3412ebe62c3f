package peers

import (
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

// Linked are the nodes that a connection stands to and that respond. To one that died none
// does, long before gossip suspects it; to one that this node has not talked to yet neither.
// One that hangs, or was cut off, keeps its connections and does not respond. One that other
// nodes pass calls on to is linked.
func (d *Directory) Linked() map[meta.NodeID]bool {
	nodes := map[meta.NodeID]bool{}
	for id, ago := range d.proc.Bus().Heard() { // order: each by itself
		if d.probes.responds(d, id, ago) {
			nodes[id] = true
		}
	}
	for _, id := range d.proc.Bus().Relayed() {
		nodes[id] = true
	}
	return nodes
}

// Responds tells whether a node does, as far as this one knows: one that was not asked lately
// is asked, and taken to respond until it has had time to.
func (d *Directory) Responds(id meta.NodeID) bool {
	if id == d.me.Node {
		return true
	}
	ago, linked := d.proc.Bus().Heard()[id]
	if !linked {
		ago = -1
	}
	return d.probes.responds(d, id, ago)
}

// probes are questions to nodes that have been silent, to find out whether they respond.
type probes struct {
	mu    sync.Mutex
	asked map[meta.NodeID]*probe // guarded by mu
}

// probe is the last question to a node.
type probe struct {
	at     time.Time
	open   bool // there is no answer yet
	failed bool // there was none
}

const (
	// quietFor is how long a node may say nothing before it is asked whether it is there:
	// a little more than the default time between the heartbeats of an idle group.
	quietFor = 210 * time.Millisecond
	// answerIn is how long it has then. A follower that hears nothing from its leader for
	// 625 ms campaigns, so the node is found out before another leads.
	answerIn = 200 * time.Millisecond
)

// responds judges a node that was heard so long ago; below 0: no connection stands.
func (p *probes) responds(d *Directory, id meta.NodeID, ago time.Duration) bool {
	p.mu.Lock()
	if p.asked == nil {
		p.asked = map[meta.NodeID]*probe{}
	}
	q := p.asked[id]
	if q == nil {
		q = &probe{}
		p.asked[id] = q
	}
	if ago >= 0 && ago < quietFor {
		q.failed = false
		p.mu.Unlock()
		return true
	}
	ask := !q.open
	if ask {
		q.at, q.open = time.Now(), true
	}
	late := time.Since(q.at) > answerIn && (ago < 0 || ago > answerIn)
	verdict := !q.failed && !late
	p.mu.Unlock()
	if ask {
		d.proc.Bus().CallAsync(id, wire.KindClock, nil, 4*answerIn, func(_ []byte, err error) {
			p.mu.Lock()
			defer p.mu.Unlock()
			q.open, q.failed = false, err != nil
		})
	}
	return verdict
}
