package bus

import (
	"context"
	"net"
)

// DialRaw connects to addr over the bus's network, without TLS or a handshake.
func (b *Bus) DialRaw(ctx context.Context, addr string) (net.Conn, error) {
	return b.opts.Network.Dial(ctx, addr)
}
