// Package codec compresses short values with dictionaries that it trains on those values.
//
// The output is an LZ4 block, because every read of a compressed value pays for decoding and LZ4 decodes
// fastest. The package has its own encoder: the library's thorough encoder copies 512 KiB of tables for
// each block, and its fast encoder tries only one match for each position. It also has its own decoder,
// because most matches of a short value lie in the dictionary, where the library uses its slowest path.
//
// Blocks and dictionaries never leave the process, so their format may change between releases.
package codec
