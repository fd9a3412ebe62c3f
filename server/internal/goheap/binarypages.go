package goheap

import (
	"github.com/cachedserver/cached/server/internal/process"
	"github.com/cachedserver/cached/server/reserve"
)

// The binary's resident pages are the largest part of the 24 MiB by which RSS may exceed maxmemory. A page stays
// resident after a single use, so startup, elections and resyncs can together map 10 MiB within seconds. Unlike the
// Go heap, these pages can be released at any time without evicting keys. The pages in use then fault back in.
const (
	rssAllowance = 24 << 20
	// rssLead is how far below the limit the pages are released. Between two samples, the Go heap can grow by
	// twice reserve.Slack, and a collection or a rarely used command can map 2 MiB more of the binary.
	rssLead = 2*reserve.Slack + 2<<20
	// minBinaryPages is less than a node's working set, so releasing that little would only cause page faults.
	minBinaryPages = 5 << 20
)

// binaryPages decides when the resident pages of the binary are released.
type binaryPages struct {
	anonymous int64 // the rest of RSS at the previous sample
}

// shouldRelease takes a sample. It assumes that the rest of RSS keeps growing for two more samples,
// because a resync or an import can load tens of megabytes between them.
func (b *binaryPages) shouldRelease(maxMemory, rss, fileBacked int64) bool {
	growth := max(rss-fileBacked-b.anonymous, 0)
	b.anonymous = rss - fileBacked
	return fileBacked > minBinaryPages && rss+2*growth > maxMemory+rssAllowance-rssLead
}

// LimitBinaryPages calls release if the binary's pages are about to take RSS above its limit. release may be nil.
// Only one goroutine may call LimitBinaryPages.
func (a *Account) LimitBinaryPages(release func()) {
	limit := a.ks.MaxMemory()
	if release == nil || limit == 0 {
		return
	}
	if rss, fileBacked := process.Resident(); a.binary.shouldRelease(limit, rss, fileBacked) {
		release()
	}
}
