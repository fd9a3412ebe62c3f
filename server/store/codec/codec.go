// Package codec compresses short values with dictionaries that it trains on those values.
//
// The output is an LZ4 block, because every read of a compressed value pays for decoding and LZ4 decodes
// fastest. The package has its own encoder: the library's thorough encoder copies 512 KiB of tables for
// each block, and its fast encoder tries only one match for each position.
//
// Blocks and dictionaries never leave the process, so their format may change between releases.
package codec

import (
	"fmt"

	"github.com/pierrec/lz4/v4"
)

// Decode decompresses a block into dst, which must have the length of the original value.
// It panics if the block is invalid, because the process's memory is then corrupt.
func Decode(dst, block, dictionary []byte) {
	if n, err := lz4.UncompressBlockWithDict(block, dst, dictionary); err != nil || n != len(dst) {
		panic(fmt.Sprintf("codec: a compressed value is corrupt: decoded %d of %d bytes, error %v", n, len(dst), err))
	}
}
