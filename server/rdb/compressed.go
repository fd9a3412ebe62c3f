package rdb

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/cachedserver/cached/internal/errtext"
)

// Valkey compresses whole files since 9.2 if rdbcompression says lz4 or zstd:
//
//	VCS | version, 1 | method: 1 LZ4, 2 Zstandard | 0 | 1: a snapshot | a frame of the method
const (
	compressedMagic = "VCS"
	compressedHead  = 7
)

// windowMost is how much of what was read a compressed file may refer to, and so
// what reading it takes of memory.
const windowMost = 8 << 20

// counter counts what is read through it.
type counter struct {
	r    io.Reader
	read int64
}

func (c *counter) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.read += int64(n)
	return n, err
}

// open begins to read a file, which may be compressed.
func (r *Reader) open(from io.Reader) error {
	r.in.r = bufio.NewReaderSize(from, 1<<16)
	head, err := r.in.r.Peek(len(compressedMagic))
	if err != nil && err != io.EOF {
		return err
	}
	if string(head) != compressedMagic {
		return nil
	}
	return r.unpack()
}

// unpack has the rest read through what unpacks it.
func (r *Reader) unpack() error {
	r.packed = &counter{r: r.in.r}
	var head [compressedHead]byte
	if _, err := io.ReadFull(r.packed, head[:]); err != nil {
		return cut(err)
	}
	method := head[4]
	head[4] = 0
	unpacked, err := unpacker(method, r.packed)
	if err != nil || !bytes.Equal(head[:], []byte(compressedMagic+"\x01\x00\x00\x01")) {
		return errtext.Classify(ErrVersion, unsupported("unsupported compression method. Save the file again on the source server with 'rdbcompression yes', which selects LZF"))
	}
	r.in.r = bufio.NewReaderSize(unpacked, 1<<16)
	return nil
}

func unpacker(method byte, from io.Reader) (io.Reader, error) {
	switch method {
	case 1:
		return lz4.NewReader(from), nil
	case 2:
		return zstd.NewReader(from, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(windowMost), zstd.WithDecoderLowmem(true))
	}
	return nil, errors.ErrUnsupported
}

// end checks the sum of a compressed file, which stands behind all else.
func (r *Reader) end() {
	if r.packed == nil || r.in.err != nil {
		return
	}
	if _, err := r.in.r.ReadByte(); err == nil {
		r.in.fail(errtext.Reword(ErrFormat, "extra data follows the end of the snapshot"))
	} else if err != io.EOF {
		r.in.fail(errtext.Classify(ErrFormat, fmt.Errorf("decompression failed (%w)", err)))
	}
}
