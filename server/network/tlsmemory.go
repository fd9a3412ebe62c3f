package network

import (
	"net"
	"runtime/metrics"
)

// tlsState is the Go heap that a TLS connection holds besides its record buffer: the tls.Conn, its
// ciphers and handshake buffer, the stream, its idle buffer and its goroutine. It was measured with TLS 1.3.
const tlsState = 6 << 10

// tlsSocket is the socket below a TLS connection. It counts the connection's memory.
//
// crypto/tls does not report the size of its record buffer, which grows with the client's records and
// never shrinks. It reads into all of the buffer's free space, so the largest read reveals the size.
type tlsSocket struct {
	net.Conn
	counts *counts
	buffer int // only one goroutine reads at a time
}

func newTLSSocket(sock net.Conn, c *counts) *tlsSocket {
	c.tlsConns.Add(1)
	return &tlsSocket{Conn: sock, counts: c}
}

// Read implements net.Conn.
func (s *tlsSocket) Read(p []byte) (int, error) {
	if len(p) > s.buffer {
		s.counts.tlsBuffers.Add(int64(len(p) - s.buffer))
		s.buffer = len(p)
	}
	return s.Conn.Read(p)
}

// release must be called after the last Read.
func (s *tlsSocket) release() {
	s.counts.tlsConns.Add(-1)
	s.counts.tlsBuffers.Add(-int64(s.buffer))
}

// TLSMemory estimates the bytes that TLS connections hold beyond those reported to Options.Charge.
// It assumes that their goroutines have stacks of the average size.
func (s *Server) TLSMemory() int64 {
	conns := s.counts.tlsConns.Load()
	if conns == 0 {
		return 0
	}
	samples := []metrics.Sample{{Name: "/memory/classes/heap/stacks:bytes"}, {Name: "/sched/goroutines:goroutines"}}
	metrics.Read(samples)
	stack := int64(samples[0].Value.Uint64() / max(samples[1].Value.Uint64(), 1))
	return conns*(tlsState+stack) + s.counts.tlsBuffers.Load()
}
