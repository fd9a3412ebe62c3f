package rdb

import (
	"hash/crc64"
	"math/rand/v2"
	"testing"
)

func TestChecksumMatchesStandardLibrary(t *testing.T) {
	table, random := crc64.MakeTable(jonesPolynomial), rand.NewChaCha8([32]byte{})
	for length := range 300 {
		data, crc := make([]byte, length), random.Uint64()
		random.Read(data)
		if got, want := update(crc, data), ^crc64.Update(^crc, table, data); got != want || updateTables(crc, data) != want {
			t.Fatalf("%d bytes: got %x, want %x", length, got, want)
		}
	}
}
