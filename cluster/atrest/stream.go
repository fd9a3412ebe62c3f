package atrest

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
)

// A file that is written once, from its beginning to its end, is the header and pieces of
// 64 KiB, each sealed. The last one may be shorter, even empty. The place of a piece is its
// number, and whether it is the last: so a file that was cut short is known as such.
const (
	piece       = 64 << 10
	sealedPiece = piece + Overhead
)

func placeOf(number uint64, last bool) []byte {
	b := binary.LittleEndian.AppendUint64(nil, number)
	if last {
		return append(b, 1)
	}
	return append(b, 0)
}

// Writer encrypts a file that is written once.
type Writer struct {
	out    io.Writer
	cipher *Cipher // nil: the file is in the clear
	text   []byte  // of the piece at hand
	sealed []byte  // the header, then what Seal made
	number uint64
}

// NewWriter returns a writer to a file that is about to be written.
func (r *Ring) NewWriter(out io.Writer) *Writer {
	w := &Writer{out: out, cipher: r.New()}
	if w.cipher != nil {
		w.text = make([]byte, 0, piece)
		w.sealed = append(make([]byte, 0, sealedPiece), w.cipher.Header()...)
	}
	return w
}

// Write implements io.Writer.
func (w *Writer) Write(b []byte) (n int, err error) {
	if w.cipher == nil {
		return w.out.Write(b)
	}
	for len(b) > 0 {
		if len(w.text) == piece {
			if err := w.flush(false); err != nil {
				return n, err
			}
		}
		k := min(piece-len(w.text), len(b))
		w.text = append(w.text, b[:k]...)
		b, n = b[k:], n+k
	}
	return n, nil
}

func (w *Writer) flush(last bool) error {
	if w.number == 0 {
		if _, err := w.out.Write(w.sealed); err != nil {
			return err
		}
	}
	w.sealed = w.cipher.Seal(w.sealed[:0], w.text, placeOf(w.number, last))
	w.text = w.text[:0]
	w.number++
	_, err := w.out.Write(w.sealed)
	return err
}

// Close writes the last piece. It does not close the file.
func (w *Writer) Close() error {
	if w.cipher == nil {
		return nil
	}
	return w.flush(true)
}

// Reader reads the text of a file that a Writer has made, or that is in the clear.
type Reader struct {
	cipher *Cipher
	in     *bufio.Reader
	sealed []byte
	text   []byte // of the piece at hand
	rest   []byte // of the text, not read yet
	number uint64
	ended  bool
}

// NewReader reads the beginning of a file, whose name is for errors.
func (r *Ring) NewReader(in io.Reader, name string) (*Reader, error) {
	rd := &Reader{in: bufio.NewReaderSize(in, sealedPiece)}
	head, err := rd.in.Peek(HeaderSize)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if rd.cipher, err = r.Open(head, name); rd.cipher != nil {
		_, err = rd.in.Discard(HeaderSize)
	}
	return rd, err
}

// KeyID names the key that the file is encrypted with; "": it is in the clear.
func (r *Reader) KeyID() string { return r.cipher.KeyID() }

// Length is how long the text is if the file is so long.
func (r *Reader) Length(size int64) int64 {
	if r.cipher == nil {
		return size
	}
	size -= int64(HeaderSize)
	pieces := (size + sealedPiece - 1) / sealedPiece
	return max(size-pieces*Overhead, 0)
}

// Read implements io.Reader.
func (r *Reader) Read(b []byte) (int, error) {
	if r.cipher == nil {
		return r.in.Read(b)
	}
	for len(r.rest) == 0 {
		if r.ended {
			return 0, io.EOF
		}
		if err := r.next(); err != nil {
			return 0, err
		}
	}
	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *Reader) next() error {
	if r.sealed == nil {
		r.sealed = make([]byte, sealedPiece)
	}
	n, err := io.ReadFull(r.in, r.sealed)
	switch {
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		r.ended = true
	case err != nil:
		return err
	default:
		_, err = r.in.Peek(1)
		r.ended = errors.Is(err, io.EOF)
	}
	text, err := r.cipher.Unseal(r.text[:0], r.sealed[:n], placeOf(r.number, r.ended))
	if err != nil {
		return fmt.Errorf("at byte offset %d: %w", uint64(HeaderSize)+r.number*sealedPiece, err)
	}
	r.text, r.rest = text, text
	r.number++
	return nil
}

// Encrypt returns a small file with the text.
func (r *Ring) Encrypt(text []byte) []byte {
	var b bytes.Buffer
	w := r.NewWriter(&b)
	_, _ = w.Write(text) //nolint:errcheck // memory takes all
	_ = w.Close()        //nolint:errcheck // likewise
	return b.Bytes()
}

// ReadFile returns the text of a file.
func (r *Ring) ReadFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	in, err := r.NewReader(f, path)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(in)
}
