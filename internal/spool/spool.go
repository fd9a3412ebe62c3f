// Package spool stores blocks of temporary data in unlinked files. Each block is encrypted with its own key,
// which stays in memory together with the block's position and checksum.
package spool

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"runtime"
)

// ErrCorrupt reports that a block does not match its checksum.
var ErrCorrupt = errors.New("a temporary file is corrupt")

const canUnlinkOpenFile = runtime.GOOS != "windows"

// Create returns an unlinked file, which the caller must pass to Discard. It takes the arguments of os.CreateTemp.
func Create(dir, pattern string) (*os.File, error) {
	f, err := os.CreateTemp(dir, pattern)
	if err == nil && canUnlinkOpenFile {
		if err := os.Remove(f.Name()); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	return f, err
}

// Discard closes a file and frees its space. It ignores errors, because the contents are no longer needed.
func Discard(f *os.File) {
	_ = f.Close()
	if !canUnlinkOpenFile {
		_ = os.Remove(f.Name())
	}
}

// Block is a range of a file that was written by one Writer.
type Block struct {
	File         *os.File
	Offset, Size int64
	key          [32]byte
	sum          uint32
}

func (b Block) keystream() cipher.Stream {
	c, _ := aes.NewCipher(b.key[:])                      // the key size is valid
	return cipher.NewCTR(c, make([]byte, aes.BlockSize)) // no key is reused, so the IV can be constant
}

// Load returns the block's data, with capacity for spare more bytes. It is safe for concurrent use.
func (b Block) Load(spare int) ([]byte, error) {
	data := make([]byte, b.Size, b.Size+int64(spare))
	if b.Size == 0 {
		return data, nil
	}
	if _, err := b.File.ReadAt(data, b.Offset); err != nil {
		return nil, err
	}
	if crc32.ChecksumIEEE(data) != b.sum {
		return nil, ErrCorrupt
	}
	b.keystream().XORKeyStream(data, data)
	return data, nil
}

// Reader returns the block's data as a stream, which ends with ErrCorrupt instead of io.EOF if the checksum is wrong.
func (b Block) Reader() io.Reader {
	return cipher.StreamReader{S: b.keystream(), R: &checkedReader{r: io.NewSectionReader(b.File, b.Offset, b.Size), want: b.sum}}
}

type checkedReader struct {
	r         io.Reader
	sum, want uint32
}

func (c *checkedReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	if c.sum = crc32.Update(c.sum, crc32.IEEETable, p[:n]); err == io.EOF && c.sum != c.want {
		err = ErrCorrupt
	}
	return n, err
}

// Writer writes one block. It encrypts through a fixed buffer, so large data needs no extra memory.
type Writer struct {
	block  Block
	stream cipher.Stream
	buffer []byte
	err    error
}

// NewWriter starts a block at offset. The buffer's capacity must not be zero.
func NewWriter(f *os.File, offset int64, buffer []byte) *Writer {
	b := Block{File: f, Offset: offset}
	_, _ = rand.Read(b.key[:]) // it never fails
	return &Writer{block: b, stream: b.keystream(), buffer: buffer[:0]}
}

// Append adds p to the block. Flush reports any error.
func (w *Writer) Append(p []byte) {
	for len(p) > 0 && w.err == nil {
		n := min(len(p), cap(w.buffer)-len(w.buffer))
		if w.buffer, p = append(w.buffer, p[:n]...), p[n:]; len(p) > 0 {
			w.writeBuffer()
		}
	}
}

// Flush returns a block of all data that was appended so far. After an error the Writer accepts no more data,
// but the blocks from earlier calls stay valid.
func (w *Writer) Flush() (Block, error) {
	if w.err == nil {
		w.writeBuffer()
	}
	return w.block, w.err
}

func (w *Writer) writeBuffer() {
	b := &w.block
	w.stream.XORKeyStream(w.buffer, w.buffer)
	_, w.err = b.File.WriteAt(w.buffer, b.Offset+b.Size)
	b.sum, b.Size = crc32.Update(b.sum, crc32.IEEETable, w.buffer), b.Size+int64(len(w.buffer))
	w.buffer = w.buffer[:0]
}
