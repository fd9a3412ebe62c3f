package goheap

import "testing"

func TestBinaryPagesAreReleasedOnlyNearTheRSSLimit(t *testing.T) {
	for _, c := range []struct {
		name                        string
		before, anonymous, fileSize int64 // MiB
		want                        bool
	}{
		{"half full", 40, 40, 15, false},
		{"full", 70, 70, 12, false},
		{"full, many pages", 70, 70, 15, true},
		{"full, with a heap that nothing is evicted for", 75, 75, 8, true},
		{"loading quickly", 35, 50, 15, true},
		{"shrinking", 80, 72, 15, true},
		{"over the limit, few pages", 100, 100, 5, false},
	} {
		b := binaryPages{anonymous: c.before << 20}
		if got := b.shouldRelease(64<<20, (c.anonymous+c.fileSize)<<20, c.fileSize<<20); got != c.want {
			t.Errorf("%s: shouldRelease = %v, want %v", c.name, got, c.want)
		}
	}
}
