package group

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/cespare/xxhash/v2"
)

// A snapshot on its way or in a file:
//
//	magic    4 bytes  "CGS1"; the digit is the version of this form
//	piece    4 bytes  length n, little endian, 1..pieceMax
//	         n bytes
//	...
//	end      4 bytes  0
//	sum      8 bytes  xxhash64 of all pieces, little endian
//
// The end and the sum tell a whole snapshot from the beginning of one,
// whatever carries it.
const (
	frameMagic = "CGS1"
	pieceMax   = 1 << 20
	pieceSize  = 64 << 10
)

var errFrame = errors.New("incomplete or corrupt snapshot")

// writeFramed writes a snapshot in frames.
func writeFramed(w io.Writer, s Snapshot) error {
	f := &framer{w: w, sum: xxhash.New()}
	if _, err := io.WriteString(w, frameMagic); err != nil {
		return err
	}
	buffered := bufio.NewWriterSize(f, pieceSize)
	if _, err := s.WriteTo(buffered); err != nil {
		return err
	}
	if err := buffered.Flush(); err != nil {
		return err
	}
	end := binary.LittleEndian.AppendUint64(make([]byte, 4, 12), f.sum.Sum64())
	_, err := w.Write(end)
	return err
}

type framer struct {
	w      io.Writer
	sum    *xxhash.Digest
	length [4]byte
}

func (f *framer) Write(p []byte) (int, error) {
	written := 0
	for len(p) > 0 {
		piece := p[:min(len(p), pieceMax)]
		binary.LittleEndian.PutUint32(f.length[:], uint32(len(piece)))
		if _, err := f.w.Write(f.length[:]); err != nil {
			return written, err
		}
		if _, err := f.w.Write(piece); err != nil {
			return written, err
		}
		_, _ = f.sum.Write(piece)
		written += len(piece)
		p = p[len(piece):]
	}
	return written, nil
}

// readFramed gives restore the snapshot's bytes, and fails if restore does, or
// if they did not all arrive as they were written.
func readFramed(r io.Reader, restore func(io.Reader) error) error {
	magic := make([]byte, len(frameMagic))
	if _, err := io.ReadFull(r, magic); err != nil {
		return fmt.Errorf("%w: %w", errFrame, err)
	}
	if string(magic) != frameMagic {
		return fmt.Errorf("%w: unknown format %q", errFrame, magic)
	}
	d := &deframer{r: r, sum: xxhash.New()}
	if err := restore(d); err != nil {
		if d.err != nil && d.err != io.EOF && !errors.Is(err, errFrame) {
			return fmt.Errorf("%w: %w", d.err, err)
		}
		return err
	}
	if _, err := io.Copy(io.Discard, d); err != nil {
		return err
	}
	return nil
}

type deframer struct {
	r    io.Reader
	sum  *xxhash.Digest
	left int
	err  error // io.EOF once the sum was right
}

func (d *deframer) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if d.left == 0 && d.err == nil {
		d.err = d.next()
	}
	if d.err != nil {
		return 0, d.err
	}
	n, err := d.r.Read(p[:min(len(p), d.left)])
	_, _ = d.sum.Write(p[:n])
	d.left -= n
	if err != nil && (err != io.EOF || n == 0) {
		d.err = unexpectedEnd(err)
	}
	return n, d.err
}

func (d *deframer) next() error {
	var head [8]byte
	if _, err := io.ReadFull(d.r, head[:4]); err != nil {
		return unexpectedEnd(err)
	}
	d.left = int(binary.LittleEndian.Uint32(head[:4]))
	if d.left > pieceMax {
		return fmt.Errorf("%w: invalid chunk length %d", errFrame, d.left)
	}
	if d.left > 0 {
		return nil
	}
	if _, err := io.ReadFull(d.r, head[:]); err != nil {
		return unexpectedEnd(err)
	}
	if binary.LittleEndian.Uint64(head[:]) != d.sum.Sum64() {
		return fmt.Errorf("%w: checksum mismatch", errFrame)
	}
	return io.EOF
}

// unexpectedEnd makes an early end an error of its own, so that nobody takes it for the end.
func unexpectedEnd(err error) error {
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("%w: %w", errFrame, err)
}
