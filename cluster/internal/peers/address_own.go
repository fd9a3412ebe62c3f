package peers

import (
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/cachedserver/cached/cluster/meta"
)

// OwnHost returns the host that this node announces. The metadata's record of an earlier
// incarnation does not count, because the node may have restarted at another address.
func (d *Directory) OwnHost() string {
	if host := d.reachedAt(); host != "" {
		return host
	}
	if m := d.metadata.Meta().Nodes[d.me.Node]; m != nil && m.Incarnation == d.me.Incarnation && m.Host != "" {
		return m.Host
	}
	return d.machineHost()
}

// machineHost chooses one of this machine's addresses for a node that listens on all of them.
func (d *Directory) machineHost() string {
	var previous netip.Addr
	if m := d.metadata.Meta().Nodes[d.me.Node]; m != nil {
		previous, _ = netip.ParseAddr(m.Host) // a name matches no address
	}
	return chooseAddress(previous, sourceAddresses(d.book.Addresses()), machineAddresses()).String()
}

// chooseAddress keeps the previous address if the machine still has it. Otherwise it prefers an
// address that leads to a peer, and IPv4 to IPv6.
func chooseAddress(previous netip.Addr, towardsPeers, machine []netip.Addr) netip.Addr {
	if previous.IsGlobalUnicast() && slices.Contains(machine, previous) {
		return previous
	}
	for _, candidates := range [][]netip.Addr{towardsPeers, machine} {
		for _, ipv4 := range []bool{true, false} {
			for _, ip := range candidates {
				if ip.IsGlobalUnicast() && ip.Is4() == ipv4 {
					return ip
				}
			}
		}
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1})
}

// sourceAddresses returns the local addresses of the routes to peers. It sends no packets.
func sourceAddresses(peers []string) (sources []netip.Addr) {
	for _, peer := range peers {
		to, err := netip.ParseAddrPort(peer)
		if err != nil {
			continue
		}
		if c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to)); err == nil {
			sources = append(sources, c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap())
			c.Close() //nolint:errcheck // the socket was never used
		}
	}
	return sources
}

func machineAddresses() (all []netip.Addr) {
	addrs, _ := net.InterfaceAddrs() //nolint:errcheck // the caller falls back to loopback
	for _, a := range addrs {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			all = append(all, prefix.Addr())
		}
	}
	return all
}

// atCurrentAddress returns a member's record with the address of its running incarnation. The
// metadata has the old address until the member has joined again, which needs a majority.
func (d *Directory) atCurrentAddress(m *meta.Node) *meta.Node {
	if m.ID == d.me.Node {
		if m.Incarnation == d.me.Incarnation || d.proc.Bus() == nil {
			return m
		}
		moved, now := *m, d.Record()
		moved.Host, moved.Port, moved.ClusterPort, moved.BusPort, moved.HTTPPort = d.OwnHost(), now.Port, now.ClusterPort, now.BusPort, now.HTTPPort
		moved.TLSPort = now.TLSPort
		if moved.ReplicaPort != 0 { // see recordIsComplete
			moved.ReplicaPort = now.ReplicaPort
		}
		return &moved
	}
	pool := d.pool.Load()
	if pool == nil || net.ParseIP(m.Host) == nil { // a name follows its node
		return m
	}
	running, alive := pool.Member(m.ID)
	if !alive || running.Incarnation <= m.Incarnation {
		return m
	}
	moved := *m
	moved.Host, _, _ = net.SplitHostPort(running.Addr) //nolint:errcheck // package gossip has joined it
	return &moved
}

// Record is this node as the metadata shall know it.
func (d *Directory) Record() meta.Node {
	_, port, _ := net.SplitHostPort(d.proc.Bus().Addr()) //nolint:errcheck // the bus's own
	busPort, _ := strconv.Atoi(port)                     //nolint:errcheck // the same
	return meta.Node{
		ID: d.me.Node, Incarnation: d.me.Incarnation, Lineage: d.proc.Lineage(), Disk: d.me.Disk,
		Host: d.reachedAt(), Port: d.options.Port, TLSPort: d.options.TLSPort, ClusterPort: d.options.ClusterPort, BusPort: busPort,
		HTTPPort: d.options.HTTPPort, Zone: d.options.Zone, Version: d.options.Protocol, Release: d.options.Release,
		Secret: d.SecretID(), TakesSecret: d.passwords() != nil, Memory: d.proc.UsableMemory(), ReplicaPort: d.options.ReplicaPort,
		Volume: d.proc.Volume(),
	}
}

// reachedAt is the host that others reach this node at: as told, as bound, or "" to
// be filled in by who sees the node.
func (d *Directory) reachedAt() string {
	if d.options.Advertise != "" {
		return d.options.Advertise
	}
	host, _, _ := net.SplitHostPort(d.proc.Bus().Addr()) //nolint:errcheck // the bus's own
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		return ""
	}
	return host
}
