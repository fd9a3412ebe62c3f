//go:build !linux

package writeback

func flush(f File) error { return f.Sync() }
