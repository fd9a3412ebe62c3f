package peers

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/cachedserver/cached/cluster/internal/status"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

// A wrong announced address can go unnoticed between nodes, because they keep the connections
// that they made by another address. Clients have only the announced one. So a node probes the
// announced address of each peer that it hears only from other hosts.

// addressProbe is the result of probing one announced address.
type addressProbe struct {
	status.Misannounced
	failures int // consecutive; 0 means that the address is confirmed and is not probed again
}

// addressCheck holds the latest probes.
type addressCheck struct {
	mu     sync.Mutex
	probes map[meta.NodeID]addressProbe // replaced, never modified
}

// failures returns the peers that failed twice, so that a peer that pauses once is not reported.
func (c *addressCheck) failures() map[meta.NodeID]status.Misannounced {
	c.mu.Lock()
	defer c.mu.Unlock()
	failed := map[meta.NodeID]status.Misannounced{}
	for id, p := range c.probes {
		if p.failures >= 2 {
			failed[id] = p.Misannounced
		}
	}
	return failed
}

// checkAnnouncedAddresses probes the peers that are heard only from other hosts. Only GossipLoop calls it.
func (d *Directory) checkAnnouncedAddresses() {
	c, probes := &d.addresses, map[meta.NodeID]addressProbe{}
	var mu sync.Mutex
	var probing sync.WaitGroup
	for id, peer := range d.heardElsewhere() {
		probing.Go(func() {
			last, known := c.probes[id]
			known = known && last.Incarnation == peer.Incarnation && last.Announced == peer.Announced
			p := addressProbe{Misannounced: peer}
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
func (d *Directory) heardElsewhere() map[meta.NodeID]status.Misannounced {
	s, elsewhere, atHome := d.metadata.Meta(), map[meta.NodeID]status.Misannounced{}, map[meta.NodeID]bool{}
	for _, l := range d.proc.Bus().Links() {
		m := s.Nodes[l.Node]
		if m == nil || m.ID == d.me.Node || m.Incarnation != l.Peer.Incarnation || atHome[m.ID] {
			continue
		}
		if host, _, _ := net.SplitHostPort(l.Peer.Addr); host == m.Host { //nolint:errcheck // the bus's own
			atHome[m.ID] = true
			delete(elsewhere, m.ID)
		} else if l.Heard < d.proc.SilentAfter() {
			elsewhere[m.ID] = status.Misannounced{Incarnation: m.Incarnation, Announced: wire.AddressOf(m), Seen: host}
		}
	}
	return elsewhere
}

func (d *Directory) respondsAt(id meta.NodeID, addr string) bool {
	if addr == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(d.proc.Context(), wire.JoinTimeout)
	defer cancel()
	_, peer, err := d.proc.Bus().CallAddr(ctx, addr, wire.KindHello, nil)
	return err == nil && peer.Node == id
}

// MisannouncedPeers returns the peers that do not respond at their announced address.
func (d *Directory) MisannouncedPeers() map[meta.NodeID]status.Misannounced {
	return d.addresses.failures()
}

// ForeignAddress returns the address that this node announces if its machine does not have it, or else the zero value.
func (d *Directory) ForeignAddress() netip.Addr {
	if ip, err := netip.ParseAddr(d.options.Advertise); err == nil && ip.IsGlobalUnicast() && !slices.Contains(machineAddresses(), ip) {
		return ip
	}
	return netip.Addr{}
}
