package bus

import (
	"context"
	"net"
)

// Network is where a bus listens and dials: the system's, or one in memory
// with faults (package sim).
type Network interface {
	// Listen opens the stream and the packet door on one address; port 0 takes
	// one that is free for both.
	Listen(addr string) (net.Listener, net.PacketConn, error)
	// Dial connects to addr, "host:port".
	Dial(ctx context.Context, addr string) (net.Conn, error)
	// ResolvePacket turns "host:port" into what the PacketConn's WriteTo takes.
	ResolvePacket(addr string) (net.Addr, error)
}

// Class says what a message is, for Faults.
type Class uint8

// Classes of messages. Only those of Raft may be reordered or doubled: the order
// of calls to one peer is part of the bus's promise.
const (
	RaftRequest Class = iota
	RaftReply
	CallRequest
	CallReply
)

// Faults decides over single messages (tests, simulation). A nil Faults lets
// all pass.
type Faults interface {
	// Fate returns how many copies of a message to send, and the milliseconds
	// to hold each back (nil: none).
	Fate(from, to NodeID, class Class) (delays []int)
}

// System is the operating system's network.
type System struct{}

// Listen opens TCP and UDP on one port.
func (System) Listen(addr string) (net.Listener, net.PacketConn, error) {
	for attempt := 0; ; attempt++ {
		l, err := net.Listen("tcp", addr)
		if err != nil {
			return nil, nil, err
		}
		p, err := net.ListenPacket("udp", l.Addr().String())
		if err == nil {
			return l, packetConn(p), nil
		}
		l.Close()
		if _, port, _ := net.SplitHostPort(addr); port != "0" || attempt > 20 {
			return nil, nil, err
		}
	}
}

// Dial connects by TCP.
func (System) Dial(ctx context.Context, addr string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "tcp", addr)
}

// ResolvePacket looks addr up for UDP.
func (System) ResolvePacket(addr string) (net.Addr, error) {
	return net.ResolveUDPAddr("udp", addr)
}
