//go:build !linux

package bus

import (
	"io"
	"net"
)

// connReader is how the reader of a connection reads.
func connReader(nc net.Conn) io.Reader { return nc }

// connWriter is how the writer of a connection writes.
func connWriter(nc net.Conn) io.Writer { return nc }

// packetConn returns the connection through which gossip uses a socket.
func packetConn(p net.PacketConn) net.PacketConn { return p }
