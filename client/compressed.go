package client

import (
	"errors"
	"fmt"

	"github.com/klauspost/compress/zstd"
)

// maxInflated bounds what a compressed value may become, so that a forged one
// cannot take all memory.
const maxInflated = 256 << 20

// Compressed wraps a codec with zstd for values of at least minBytes that get
// smaller by it. A byte in front tells which: 0 plain, 1 zstd.
func Compressed[T any](inner Codec[T], minBytes int) Codec[T] {
	// One goroutine's worth each: values are compressed where they are made. The
	// constructors fail for options that contradict each other only.
	w, err1 := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(1<<20))
	r, err2 := zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecoderMaxMemory(maxInflated))
	if err := errors.Join(err1, err2); err != nil {
		panic(fmt.Sprintf("client: Compressed: %v", err))
	}
	return &compressed[T]{inner, minBytes, w, r}
}

type compressed[T any] struct {
	inner Codec[T]
	min   int
	w     *zstd.Encoder
	r     *zstd.Decoder
}

const (
	plainForm byte = iota
	zstdForm
)

func (c *compressed[T]) Append(b []byte, key string, v T) ([]byte, error) {
	start := len(b)
	b, err := c.inner.Append(append(b, plainForm), key, v)
	if err != nil || len(b)-start-1 < c.min {
		return b, err
	}
	small := c.w.EncodeAll(b[start+1:], []byte{zstdForm})
	if len(small) < len(b)-start {
		b = append(b[:start], small...)
	}
	return b, nil
}

func (c *compressed[T]) Decode(key string, b []byte, v *T) error {
	if len(b) == 0 {
		return errors.New("expected compressed data, but the value is empty; check that all writers use the same codec")
	}
	switch b[0] {
	case plainForm:
		return c.inner.Decode(key, b[1:], v)
	case zstdForm:
		plain, err := c.r.DecodeAll(b[1:], nil)
		if err != nil {
			return fmt.Errorf("decompression failed: %w", err)
		}
		return c.inner.Decode(key, plain, v)
	}
	return fmt.Errorf("unknown compression format %d; check that all writers use the same codec", b[0])
}
