package cluster

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"

	"github.com/cachedserver/cached/cluster/meta"
)

// A wrong announced address can go unnoticed between nodes, because they keep the connections
// that they made by another address. Clients have only the announced one. So a node probes the
// announced address of each peer that it hears only from other hosts.

// misannounced describes a running node that does not respond at its announced address.
type misannounced struct {
	Incarnation uint64 `json:"incarnation"`
	Announced   string `json:"announced"` // bus address
	Seen        string `json:"seen"`      // host of its connections
}

// addressProbe is the result of probing one announced address.
type addressProbe struct {
	misannounced
	failures int // consecutive; 0 means that the address is confirmed and is not probed again
}

// addressCheck holds the latest probes.
type addressCheck struct {
	mu     sync.Mutex
	probes map[NodeID]addressProbe // replaced, never modified
}

// failures returns the peers that failed twice, so that a peer that pauses once is not reported.
func (c *addressCheck) failures() map[NodeID]misannounced {
	c.mu.Lock()
	defer c.mu.Unlock()
	failed := map[NodeID]misannounced{}
	for id, p := range c.probes {
		if p.failures >= 2 {
			failed[id] = p.misannounced
		}
	}
	return failed
}

// checkAnnouncedAddresses probes the peers that are heard only from other hosts. Only gossipLoop calls it.
func (d *directory) checkAnnouncedAddresses() {
	c, probes := &d.addresses, map[NodeID]addressProbe{}
	var mu sync.Mutex
	var probing sync.WaitGroup
	for id, peer := range d.heardElsewhere() {
		probing.Go(func() {
			last, known := c.probes[id]
			known = known && last.Incarnation == peer.Incarnation && last.Announced == peer.Announced
			p := addressProbe{misannounced: peer}
			if confirmed := known && last.failures == 0; !confirmed && !d.respondsAt(id, peer.Announced) {
				if p.failures = 1; known {
					p.failures += last.failures
				}
			}
			mu.Lock()
			defer mu.Unlock()
			probes[id] = p
		})
	}
	probing.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.probes = probes
}

// heardElsewhere returns the members that have live connections, but none with their announced host.
func (d *directory) heardElsewhere() map[NodeID]misannounced {
	s, elsewhere, atHome := d.metadata.Meta(), map[NodeID]misannounced{}, map[NodeID]bool{}
	for _, l := range d.proc.Bus().Links() {
		m := s.Nodes[l.Node]
		if m == nil || m.ID == d.me.Node || m.Incarnation != l.Peer.Incarnation || atHome[m.ID] {
			continue
		}
		if host, _, _ := net.SplitHostPort(l.Peer.Addr); host == m.Host { //nolint:errcheck // the bus's own
			atHome[m.ID] = true
			delete(elsewhere, m.ID)
		} else if l.Heard < d.proc.silentAfter() {
			elsewhere[m.ID] = misannounced{Incarnation: m.Incarnation, Announced: addressOf(m), Seen: host}
		}
	}
	return elsewhere
}

func (d *directory) respondsAt(id NodeID, addr string) bool {
	if addr == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(d.proc.Context(), joinTimeout)
	defer cancel()
	_, peer, err := d.proc.Bus().CallAddr(ctx, addr, kindHello, nil)
	return err == nil && peer.Node == id
}

// judgeAddresses reports the nodes whose announced address has failed another node's probes.
func (g *statusBuilder) judgeAddresses() {
	ids := g.state.NodeIDs()
	for _, id := range ids {
		m := g.state.Nodes[id]
		for _, witness := range ids {
			if f, failed := g.accounts[witness].Misannounced[id]; failed && f.Incarnation == m.Incarnation && m.State != meta.Removed {
				g.problem(false, "restart node "+id+" with the advertise setting set to an address at which nodes and clients can reach it. "+restartCaution,
					"node %s announces the address %s, but node %s cannot reach it there and sees it at %s. Cluster and Sentinel clients are sent to the announced host",
					id, net.JoinHostPort(m.Host, strconv.Itoa(m.BusPort)), witness, f.Seen)
				break
			}
		}
	}
	// A single node has no witness, and cannot tell a wrong address from a forwarded one.
	if ip := g.in.ForeignAddress; len(ids) == 1 && ip.IsValid() {
		g.note("node %s announces %s, which is not an address of its machine. Unless that address is forwarded to the node, correct the advertise setting and restart the node. "+restartCaution, g.in.Asked, ip)
	}
}

// misannouncedPeers returns the peers that do not respond at their announced address.
func (d *directory) misannouncedPeers() map[NodeID]misannounced { return d.addresses.failures() }

// foreignAddress returns the address that this node announces if its machine does not have it, or else the zero value.
func (d *directory) foreignAddress() netip.Addr {
	if ip, err := netip.ParseAddr(d.options.Advertise); err == nil && ip.IsGlobalUnicast() && !slices.Contains(machineAddresses(), ip) {
		return ip
	}
	return netip.Addr{}
}
