package bus

import (
	"sort"
	"time"
)

// Link is one shared connection, as CLUSTER LINKS shows it.
type Link struct {
	Node    NodeID // the far end
	Peer    Peer   // its Addr is the dialled address, or the source of an accepted connection
	Came    bool   // the far end dialled it
	Urgent  bool   // of a dialled one: for heartbeats and votes
	Since   time.Time
	Heard   time.Duration // how long ago anything came from there; since the beginning where nothing has
	Queued  int           // bytes that wait to be written
	Pending int           // requests that wait for an answer
}

// Links lists the shared connections that stand, by node.
func (b *Bus) Links() []Link {
	conns := b.openConns()
	links, now := make([]Link, 0, len(conns)), time.Now()
	for _, c := range conns {
		if l, stands := c.link(now); stands {
			links = append(links, l)
		}
	}
	sort.Slice(links, func(i, j int) bool {
		if links[i].Node != links[j].Node {
			return links[i].Node < links[j].Node
		}
		return links[i].Since.Before(links[j].Since)
	})
	return links
}

// Heard tells of each node that a shared connection stands to how long ago anything came from there.
func (b *Bus) Heard() map[NodeID]time.Duration {
	heard, now := map[NodeID]time.Duration{}, time.Now()
	for _, c := range b.openConns() {
		l, stands := c.link(now)
		if ago, known := heard[l.Node]; stands && (!known || l.Heard < ago) {
			heard[l.Node] = l.Heard
		}
	}
	return heard
}

func (c *conn) link(now time.Time) (l Link, stands bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l = Link{Node: c.to, Peer: c.remote, Came: c.accepted, Urgent: c.urgent, Since: c.since, Queued: c.queued, Pending: len(c.pending)}
	l.Heard = max(0, min(now.Sub(c.bus.start)-time.Duration(c.heard.Load()), now.Sub(c.since)))
	return l, c.nc != nil && c.err == nil && !c.once
}
