package bus

import (
	"cmp"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"sync"

	"github.com/cachedserver/cached/internal/bufpool"
	turns "github.com/cachedserver/cached/internal/handshake"
)

const (
	maxRecord   = 16 << 10 // bytes of plaintext in a TLS record
	maxGathered = 1 << 20  // bytes of plaintext in one system call
)

// recordConn carries the records of TLS, and is read and written like an unencrypted connection (connReader).
// crypto/tls makes one call of Read and one of Write at a time.
type recordConn struct {
	net.Conn
	in  io.Reader
	out io.Writer

	// The reader and Close also write records. They must not wait for a blocked flush, so mu is not held during I/O.
	mu        sync.Mutex
	gathering bool
	gathered  []byte
}

func underTLS(nc net.Conn) *recordConn {
	return &recordConn{Conn: nc, in: connReader(nc), out: connWriter(nc)}
}

// Read implements net.Conn.
func (c *recordConn) Read(b []byte) (int, error) { return c.in.Read(b) } //nolint:wrapcheck // stands for the connection

// Write implements net.Conn.
func (c *recordConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	if !c.gathering {
		c.mu.Unlock()
		return c.out.Write(b) //nolint:wrapcheck // stands for the connection
	}
	defer c.mu.Unlock()
	c.gathered = append(bufpool.Grow(c.gathered, len(b)), b...)
	return len(b), nil
}

// NetConn is the connection below, for discard.
func (c *recordConn) NetConn() net.Conn { return c.Conn }

// gather holds back the records of about n bytes of plaintext until flush.
func (c *recordConn) gather(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gathering, c.gathered = true, bufpool.Get(n+n/64)
}

// flush writes the gathered records, including any that are added meanwhile.
func (c *recordConn) flush() (err error) {
	for more := true; more; {
		c.mu.Lock()
		records := c.gathered
		more = len(records) > 0 && err == nil
		c.gathering, c.gathered = more, nil
		c.mu.Unlock()
		if more {
			_, err = c.out.Write(records)
		}
		bufpool.Release(records)
	}
	return err
}

// batchWriter returns a writer that needs one system call per Write. crypto/tls alone makes one per record.
func batchWriter(nc net.Conn) io.Writer {
	for below := nc; ; {
		switch c := below.(type) {
		case *tls.Conn:
			below = c.NetConn()
		case *turns.Conn:
			below = c.Conn
		case *recordConn:
			return gatheringWriter{nc, c}
		default:
			return connWriter(nc)
		}
	}
}

type gatheringWriter struct {
	plaintext io.Writer
	records   *recordConn
}

// Write implements io.Writer.
func (w gatheringWriter) Write(b []byte) (written int, err error) {
	if len(b) <= maxRecord {
		return w.plaintext.Write(b) //nolint:wrapcheck // stands for the connection
	}
	for part := range slices.Chunk(b, maxGathered) {
		w.records.gather(len(part))
		_, err = w.plaintext.Write(part)
		if err = cmp.Or(err, w.records.flush()); err != nil {
			break
		}
		written += len(part)
	}
	return written, err
}
