//go:build !linux

package diskspace

// Free is unknown here.
func Free(string) (bytes int64, known bool) { return 0, false }
