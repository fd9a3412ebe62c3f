package cluster

import (
	"net"
	"net/netip"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/cluster/gossip"
	"github.com/cachedserver/cached/cluster/meta"
)

// gossipLoop keeps this node in the gossip of its cluster. Halves of a cluster that
// was cut in two for long do not find each other by themselves: those that are
// missed are asked again and again.
func (n *Node) gossipLoop() {
	told := ""
	for n.ctx.Err() == nil {
		if err := n.gossipOnce(); err != nil && err.Error() != told {
			told = err.Error()
			n.log.Info("cannot start the failure detector; retrying", "error", err)
		}
		if n.pool.Load() == nil {
			n.sleepOrStop(joinRetryEvery) // not a member yet, most likely
			continue
		}
		n.checkAnnouncedAddresses()
		n.sleepOrStop(alarm.LastTickWithin(8 * n.options.Heartbeat))
	}
}

func (n *Node) gossipOnce() error {
	if n.bus.ClusterID() == "" {
		return nil
	}
	pool := n.pool.Load()
	if pool == nil {
		var err error
		if pool, err = n.openPool(); err != nil {
			return err
		}
		n.pool.Store(pool)
	}
	var missed []string
	for _, id := range n.peers() {
		if !pool.Alive(id) {
			missed = append(missed, n.book.lookup(id))
		}
	}
	if len(pool.Members()) == 1 {
		missed = append(missed, n.joinAddresses()...)
	}
	missed = dropEmpty(missed)
	if len(missed) == 0 {
		return nil
	}
	pool.Join(missed) //nolint:errcheck // asked again soon
	return nil
}

func dropEmpty(all []string) []string {
	var out []string
	for _, s := range all {
		if s != "" {
			out = append(out, s)
		}
	}
	return out
}

func (n *Node) openPool() (*gossip.Pool, error) {
	self := n.record()
	return gossip.Open(gossip.Options{
		Transport: n.bus.Gossip(), Name: n.options.Name, IP: n.gossipIP(), BusPort: self.BusPort,
		Probe: 2 * n.options.Heartbeat, Log: n.log,
		Self: gossip.Member{ID: self.ID, Incarnation: self.Incarnation, Cluster: n.bus.ClusterID(),
			Zone: self.Zone, Version: self.Version, Port: self.Port},
		Changed: n.memberChanged,
	})
}

// gossipIP returns the IP address that memberlist requires. If this node advertises a name, its peers resolve that
// name themselves, and only peers up to 0.5.0 use the result. It is never a loopback address that the name has only
// here, such as Debian's 127.0.1.1.
func (n *Node) gossipIP() string {
	host := n.ownHost()
	if ip := net.ParseIP(host); ip != nil && !ip.IsUnspecified() {
		return ip.String()
	}
	if n.Feature() < meta.FeatureRelease9 {
		if ips, err := net.LookupIP(host); err == nil && len(ips) > 0 && ips[0].IsGlobalUnicast() {
			return ips[0].String()
		}
	}
	if bound, err := netip.ParseAddrPort(n.bus.Addr()); err == nil && !bound.Addr().IsUnspecified() {
		return bound.Addr().String()
	}
	return n.machineHost()
}

func (n *Node) memberChanged(m gossip.Member, alive bool) {
	switch {
	case m.ID == n.me.Node:
	case alive:
		n.book.note(m.ID, toldAddress{incarnation: m.Incarnation, addr: m.Addr, gossiped: true})
	default:
		n.book.missed(m.ID, m.Incarnation)
	}
	n.reconcileSoon()
}

// gossipAlive says whether gossip takes a node to be alive.
func (n *Node) gossipAlive(id NodeID) bool {
	pool := n.pool.Load()
	return pool != nil && pool.Alive(id)
}

func (n *Node) closePool() {
	pool := n.pool.Load()
	if pool == nil {
		return
	}
	farewell := time.Duration(0)
	if n.draining.Load() {
		farewell = 300 * time.Millisecond
	}
	if err := pool.Close(farewell); err != nil {
		n.log.Warn("cannot shut down gossip cleanly", "error", err)
	}
}
