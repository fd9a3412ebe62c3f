package bus

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/raft"
)

// A packet is: "cB", version u8, hash of the cluster's name u32, hash of the
// cluster id u64 (0: none yet), and what memberlist sends.
const (
	packetHeader  = 15
	packetVersion = 1
	packetsQueued = 256 // more are dropped, as a socket would
)

// kindPacket is the kind of message that carries a packet where nodes speak TLS: a
// datagram would go in the clear, and come from anybody.
const kindPacket = 255

// gossip is memberlist's transport over the bus's two doors, with TLS over one.
type gossip struct {
	bus     *Bus
	packets chan *memberlist.Packet
	streams chan net.Conn
	once    sync.Once
	done    chan struct{}
}

var _ memberlist.NodeAwareTransport = (*gossip)(nil)

func newGossip(b *Bus) *gossip {
	return &gossip{bus: b, packets: make(chan *memberlist.Packet, packetsQueued), streams: make(chan net.Conn), done: make(chan struct{})}
}

// Gossip returns memberlist's transport. Its Shutdown leaves the bus open.
func (b *Bus) Gossip() memberlist.NodeAwareTransport { return b.gossip }

// FinalAdvertiseAddr implements memberlist.Transport: what was configured, else
// where the bus listens.
func (g *gossip) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	host, _, err := net.SplitHostPort(g.bus.Addr())
	if err != nil {
		return nil, 0, err
	}
	if ip != "" {
		host = ip
	}
	parsed := net.ParseIP(host)
	if parsed == nil || parsed.IsUnspecified() {
		return nil, 0, errors.New("this node has no IP address to announce; set --advertise to an address that other nodes can reach")
	}
	if port == 0 {
		port = portOf(g.bus.Addr())
	}
	return parsed, port, nil
}

func portOf(addr string) int {
	_, port, _ := net.SplitHostPort(addr)
	n, _ := net.LookupPort("tcp", port)
	return n
}

func (b *Bus) packetHead() (head [packetHeader]byte) {
	head[0], head[1], head[2] = 'c', 'B', packetVersion
	binary.LittleEndian.PutUint32(head[3:], uint32(xxhash.Sum64String(b.opts.ClusterName)))
	if id := b.ClusterID(); id != "" {
		binary.LittleEndian.PutUint64(head[7:], xxhash.Sum64String(id))
	}
	return head
}

// WriteTo implements memberlist.Transport.
func (g *gossip) WriteTo(b []byte, addr string) (time.Time, error) {
	return g.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (g *gossip) WriteToAddress(b []byte, addr memberlist.Address) (time.Time, error) {
	head := g.bus.packetHead()
	packet := append(append(make([]byte, 0, len(head)+len(b)), head[:]...), b...)
	now := time.Now()
	if g.bus.encrypted() || g.destination(addr) != addr.Addr { // a connection needs no DNS lookup per packet
		return now, g.castTo(addr, packet)
	}
	to, err := g.bus.opts.Network.ResolvePacket(addr.Addr)
	if err != nil {
		return time.Time{}, err
	}
	g.bus.stats.packetsOut.Add(1)
	_, err = g.bus.packets.WriteTo(packet, to)
	return now, err
}

// destination returns the address of a member. The resolver knows better than memberlist, which has only an IP
// address that the member has chosen itself.
func (g *gossip) destination(addr memberlist.Address) string {
	if addr.Name == "" {
		return addr.Addr
	}
	return cmp.Or(g.bus.lookup(NodeOf(raft.ServerID(addr.Name))), addr.Addr)
}

// castTo sends a packet on the connection to a node, which TLS protects. Names in
// memberlist begin with the node's id.
func (g *gossip) castTo(addr memberlist.Address, packet []byte) error {
	if addr.Name == "" {
		return errors.New("unknown destination node")
	}
	g.bus.stats.packetsOut.Add(1)
	m := message{op: opCast, class: CallRequest, kind: kindPacket, lane: laneCalls, body: packet}
	g.bus.peer(NodeOf(raft.ServerID(addr.Name))).post(slotCalls, &m) //nolint:errcheck // it may be lost, but takes no other way
	return nil
}

// cast takes in what castTo of another node sent.
func (g *gossip) cast(r Request) { g.accept(r.Body, packetSource(r.From), time.Now()) }

// packetSource is where a packet on a connection came from. Memberlist answers by the
// name in the packet, so that it is only told.
type packetSource NodeID

// Network implements net.Addr.
func (packetSource) Network() string { return "bus" }

// String implements net.Addr.
func (s packetSource) String() string { return string(s) }

// receive passes on what arrives. With TLS nothing should: others would send in the
// clear.
func (g *gossip) receive() {
	buf := make([]byte, 64<<10)
	for {
		n, from, err := g.bus.packets.ReadFrom(buf)
		if err != nil {
			select {
			case <-g.bus.stop:
				return
			case <-time.After(10 * time.Millisecond):
			}
			if errors.Is(err, net.ErrClosed) {
				return
			}
			continue
		}
		if !g.bus.mayConnect(from) {
			g.bus.refuse("packet: address", Peer{Addr: from.String()}, notAdmitted)
			continue
		}
		if g.bus.encrypted() {
			g.bus.refuse("packet: unencrypted", Peer{Addr: from.String()}, "this node accepts only encrypted gossip; check that tls-cluster and cluster-secret are the same on all nodes")
			continue
		}
		g.accept(buf[:n], from, time.Now())
	}
}

// accept passes a packet on, if it is of this cluster or of none yet.
func (g *gossip) accept(packet []byte, from net.Addr, now time.Time) {
	body, cause := g.bus.packetBody(packet)
	if cause != "" {
		g.bus.refuse(cause, Peer{Addr: from.String()}, "dropped a gossip packet")
		return
	}
	g.bus.stats.packetsIn.Add(1)
	p := &memberlist.Packet{Buf: append([]byte(nil), body...), From: from, Timestamp: now}
	select {
	case g.packets <- p:
	default:
	}
}

// packetBody checks a packet's head; else it says the cause to drop it.
func (b *Bus) packetBody(p []byte) (body []byte, cause string) {
	want := b.packetHead()
	switch {
	case len(p) <= packetHeader || p[0] != 'c' || p[1] != 'B':
		b.stats.malformed.Add(1)
		return nil, "packet: does not use the cluster bus protocol"
	case p[2] != packetVersion:
		return nil, "packet: uses an unsupported protocol version"
	case binary.LittleEndian.Uint32(p[3:]) != binary.LittleEndian.Uint32(want[3:]):
		return nil, "packet: the sender has a different cluster-name"
	}
	theirs, ours := binary.LittleEndian.Uint64(p[7:]), binary.LittleEndian.Uint64(want[7:])
	if theirs != 0 && ours != 0 && theirs != ours {
		return nil, "packet: the sender belongs to another cluster"
	}
	return p[packetHeader:], ""
}

// PacketCh implements memberlist.Transport.
func (g *gossip) PacketCh() <-chan *memberlist.Packet { return g.packets }

// StreamCh implements memberlist.Transport.
func (g *gossip) StreamCh() <-chan net.Conn { return g.streams }

// DialTimeout implements memberlist.Transport.
func (g *gossip) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return g.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport. The address's
// name is not asked for: memberlist's names are not node ids.
func (g *gossip) DialAddressTimeout(addr memberlist.Address, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	nc, _, err := g.bus.dial(ctx, g.destination(addr), purposeGossip, "")
	if err != nil {
		return nil, err
	}
	return g.keep(nc)
}

// keep has the bus's Close end a stream that memberlist holds.
func (g *gossip) keep(nc net.Conn) (net.Conn, error) {
	if !g.bus.trackUsed(nc) {
		nc.Close()
		return nil, ErrClosed
	}
	return &gossipStream{Conn: nc, bus: g.bus}, nil
}

type gossipStream struct {
	net.Conn
	bus *Bus
}

// Close implements net.Conn.
func (s *gossipStream) Close() error {
	s.bus.untrack(s.Conn)
	return s.Conn.Close()
}

// accepted gives memberlist a stream that came in; without a taker it is closed.
func (g *gossip) accepted(nc net.Conn) {
	kept, err := g.keep(nc)
	if err != nil {
		return
	}
	select {
	case g.streams <- kept:
		return
	case <-g.done:
	case <-g.bus.stop:
	case <-time.After(g.bus.opts.DialTimeout):
	}
	kept.Close()
}

// Shutdown implements memberlist.Transport.
func (g *gossip) Shutdown() error {
	g.once.Do(func() { close(g.done) })
	return nil
}
