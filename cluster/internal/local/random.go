package local

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
)

// RandomHex returns the given number of random bytes in hexadecimal.
func RandomHex(bytes int) string {
	b := make([]byte, bytes)
	rand.Read(b) //nolint:errcheck // never fails
	return hex.EncodeToString(b)
}

// RandomUint64 returns a random number from the system's generator.
func RandomUint64() uint64 {
	var b [8]byte
	rand.Read(b[:]) //nolint:errcheck // never fails
	return binary.LittleEndian.Uint64(b[:])
}
