//go:build !amd64

package vector

func andPrefix(_, _, _ []byte) int          { return 0 }
func orPrefix(_, _, _ []byte) int           { return 0 }
func notPrefix([]byte) int                  { return 0 }
func onesCountPrefix([]byte) (count, n int) { return 0, 0 }
func maxSixBitPrefix(_, _ []byte) int       { return 0 }
func packSixBitPrefix(_, _ []byte) int      { return 0 }
