//go:build !amd64

package rdb

func update(crc uint64, b []byte) uint64 { return updateTables(crc, b) }
