package network

import (
	"crypto/tls"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/internal/handshake"
)

const (
	// tlsState is the Go heap of a TLS 1.3 connection besides its record buffer: the tls.Conn, its ciphers and its
	// handshake buffer.
	tlsState = 5 << 10
	// arrivalState is the memory of a socket before its handshake starts.
	arrivalState = 5 << 10
	// handshakeState is the additional memory of a handshake, most of which is its goroutine's stack.
	handshakeState = 11 << 10
	// tlsWriteSize is the plaintext of one system call. It limits the ciphertext kept for a slow reader.
	tlsWriteSize = 32 << 10
	// tlsWriteSizePressed replaces tlsWriteSize while that ciphertext displaces keys.
	tlsWriteSizePressed = 2 << 10
)

// errNoInput ends a read that would block. It is a temporary net.Error, after which crypto/tls keeps an incomplete
// record and resumes it at the next read. TestTLSRecordsMayArriveInPieces depends on that.
var errNoInput error = syscall.EAGAIN

// tlsSocket is the net.Conn below a tls.Conn. On a goroutine, it passes reads and writes to the socket. On a loop,
// it reads and writes memory, and the loop moves the ciphertext (tls_linux.go).
type tlsSocket struct {
	net.Conn // nil on a loop
	session  *tls.Conn
	srv      *Server
	buffer   int          // size of the record buffer in crypto/tls
	counted  int          // in counts.tlsMemory
	record   atomic.Int64 // in pressure.records

	in, out  []byte // ciphertext that is not yet decrypted, and not yet sent
	refused  []byte // the pooled buffer that out was copied to, or nil
	charged  int    // memory of in and out
	records  handshake.Records
	pooled   recordBuffer
	readErr  error // what has ended the input
	buffered bool  // crypto/tls may hold plaintext
	withheld bool  // out holds a byte of plaintext that has not been reported as sent
}

// over returns the blocking connection that carries requests: TLS, or sock itself if t is nil.
func (t *tlsSocket) over(sock net.Conn) net.Conn {
	if t == nil {
		return sock
	}
	return t.session
}

// Read implements net.Conn. The record buffer of crypto/tls doubles if a record starts in its middle,
// so a loop passes one record at a time. The largest read reveals the buffer's size.
func (t *tlsSocket) Read(p []byte) (int, error) {
	t.buffer = max(t.buffer, len(p))
	if t.Conn != nil {
		t.count(tlsState + t.buffer)
		return t.Conn.Read(p)
	}
	if len(t.in) == 0 {
		return 0, errNoInput
	}
	n := t.records.Copy(p, t.in)
	t.in = t.in[n:]
	return n, nil
}

// Write implements net.Conn. It cannot be retried, because crypto/tls treats every write error as final.
func (t *tlsSocket) Write(p []byte) (int, error) {
	if t.Conn != nil {
		return t.Conn.Write(p)
	}
	if len(t.out) > 4*tlsWriteSize { // the client keeps requesting key updates, and gets no replies that would carry them
		t.readErr = ErrOutputLimit
		return 0, ErrOutputLimit
	}
	t.out = append(t.out, p...)
	return len(p), nil
}

// SetWriteDeadline implements net.Conn. crypto/tls calls it when it sends close_notify.
func (t *tlsSocket) SetWriteDeadline(at time.Time) error {
	if t.Conn == nil {
		return nil
	}
	return t.Conn.SetWriteDeadline(at)
}

// count sets the connection's share of Server.TLSMemory.
func (t *tlsSocket) count(bytes int) {
	if bytes != t.counted {
		t.srv.counts.tlsMemory.Add(int64(bytes - t.counted))
		t.counted = bytes
	}
}

// countRecord sets the memory of the record that is being read.
func (t *tlsSocket) countRecord(bytes int64) {
	if bytes != t.record.Load() {
		delta := bytes - t.record.Swap(bytes)
		t.srv.records.Add(delta)
		t.srv.buffersChanged(delta)
	}
}

// charge reports the ciphertext that t keeps between iterations.
func (t *tlsSocket) charge() {
	if held := cap(t.in) + cap(t.out); held != t.charged {
		t.srv.charge(int64(held - t.charged))
		t.srv.ciphertext.Add(int64(held - t.charged))
		t.srv.buffersChanged(int64(held - t.charged))
		t.charged = held
	}
}

func (t *tlsSocket) dropOutput() {
	bufpool.Release(t.refused)
	t.out, t.refused = nil, nil
}

// release must be called after the last Read. t may be nil.
func (t *tlsSocket) release() {
	if t != nil {
		t.count(0)
		t.countRecord(0)
		t.in = nil
		t.dropOutput()
		t.charge()
	}
}

// TLSMemory estimates the bytes that TLS connections hold beyond those reported to Options.Charge.
func (s *Server) TLSMemory() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts.tlsMemory.Load() + int64(len(s.handshaking)+s.refusals)*arrivalState
}
