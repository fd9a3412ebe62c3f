package bus

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"net"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
)

// A snapshot stream is chunks: length u32, checksum u32, bytes. A chunk of no
// length ends it; behind it stands the sum of all lengths, u64, which the
// checksum is of. A stream that just ends is broken.
const (
	streamChunk    = 256 << 10
	maxStreamChunk = 1 << 20
	chunkHeader    = 8
)

// chunkWriter makes chunks of what is written.
type chunkWriter struct {
	nc    net.Conn
	bus   *Bus
	buf   []byte // header and bytes not sent yet
	total uint64
}

func newChunkWriter(b *Bus, nc net.Conn) *chunkWriter {
	return &chunkWriter{nc: nc, bus: b, buf: make([]byte, chunkHeader, chunkHeader+streamChunk)}
}

// Write implements io.Writer.
func (w *chunkWriter) Write(p []byte) (n int, err error) {
	for len(p) > 0 {
		part := min(len(p), cap(w.buf)-len(w.buf))
		w.buf = append(w.buf, p[:part]...)
		p = p[part:]
		n += part
		if len(w.buf) == cap(w.buf) {
			if err := w.flush(); err != nil {
				return n, err
			}
		}
	}
	return n, nil
}

// ReadFrom implements io.ReaderFrom: bytes are read where they are sent from.
func (w *chunkWriter) ReadFrom(r io.Reader) (n int64, err error) {
	for {
		got, err := r.Read(w.buf[len(w.buf):cap(w.buf)])
		w.buf = w.buf[:len(w.buf)+got]
		n += int64(got)
		if len(w.buf) == cap(w.buf) {
			if err := w.flush(); err != nil {
				return n, err
			}
		}
		if err == io.EOF {
			return n, nil
		}
		if err != nil {
			return n, err
		}
	}
}

func (w *chunkWriter) flush() error {
	n := len(w.buf) - chunkHeader
	if n == 0 {
		return nil
	}
	if err := w.bus.pace(&w.bus.rate, n); err != nil {
		return err
	}
	binary.LittleEndian.PutUint32(w.buf, uint32(n))
	binary.LittleEndian.PutUint32(w.buf[4:], crc32.Checksum(w.buf[chunkHeader:], castagnoli))
	w.total += uint64(n)
	return w.send()
}

// pace keeps to a speed limit.
func (b *Bus) pace(r *rate, n int) error {
	pause := r.book(n, time.Now())
	if pause == 0 {
		return nil
	}
	select {
	case <-b.stop:
		return ErrClosed
	case <-time.After(pause):
		return nil
	}
}

func (w *chunkWriter) send() error {
	w.nc.SetWriteDeadline(time.Now().Add(w.bus.opts.StreamStall))
	n, err := w.nc.Write(w.buf)
	w.bus.stats.streamBytesOut.Add(uint64(n))
	w.buf = w.buf[:chunkHeader]
	return err
}

// end sends what is left and the end mark.
func (w *chunkWriter) end() error {
	if err := w.flush(); err != nil {
		return err
	}
	w.buf = binary.LittleEndian.AppendUint64(w.buf, w.total)
	binary.LittleEndian.PutUint32(w.buf, 0)
	binary.LittleEndian.PutUint32(w.buf[4:], crc32.Checksum(w.buf[chunkHeader:], castagnoli))
	return w.send()
}

// chunkReader gives the bytes of a stream, each chunk after its checksum held.
type chunkReader struct {
	nc    net.Conn
	bus   *Bus
	buf   []byte
	left  []byte // of buf
	total uint64
	err   error
}

// Read implements io.Reader. Any end but the mark is ErrBroken.
func (r *chunkReader) Read(p []byte) (int, error) {
	for len(r.left) == 0 {
		if r.err == nil {
			r.err = r.next()
		}
		if r.err != nil {
			return 0, r.err
		}
	}
	n := copy(p, r.left)
	r.left = r.left[n:]
	return n, nil
}

// next reads a chunk; io.EOF at the end mark.
func (r *chunkReader) next() error {
	r.nc.SetReadDeadline(time.Now().Add(r.bus.opts.StreamStall))
	var head [chunkHeader]byte
	if _, err := io.ReadFull(r.nc, head[:]); err != nil {
		return errtext.Classify(ErrBroken, readable(unexpected(err)))
	}
	n, sum := binary.LittleEndian.Uint32(head[:]), binary.LittleEndian.Uint32(head[4:])
	last := n == 0
	if last {
		n = 8
	}
	if n > maxStreamChunk {
		return errtext.Reword(ErrBroken, "a chunk of %d bytes exceeds the limit of %d", n, maxStreamChunk)
	}
	if cap(r.buf) < int(n) {
		r.buf = make([]byte, max(int(n), streamChunk))
	}
	chunk := r.buf[:n]
	if _, err := io.ReadFull(r.nc, chunk); err != nil {
		return errtext.Classify(ErrBroken, readable(unexpected(err)))
	}
	if crc32.Checksum(chunk, castagnoli) != sum {
		return errtext.Reword(ErrBroken, "checksum mismatch in the received data")
	}
	r.bus.stats.streamBytesIn.Add(uint64(len(chunk) + chunkHeader))
	if !last {
		r.left = chunk
		r.total += uint64(n)
		return r.bus.pace(&r.bus.taking, int(n))
	}
	if binary.LittleEndian.Uint64(chunk) != r.total {
		return errtext.Reword(ErrBroken, "received %d of %d bytes", r.total, binary.LittleEndian.Uint64(chunk))
	}
	return io.EOF
}

// unexpected keeps an end without mark from looking like an end.
func unexpected(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
