package replication

import (
	"bufio"
	"context"
	"fmt"
	"io"

	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/replicate"
	"github.com/cachedserver/cached/server/reserve"
)

// Load replaces the node's data with the master's snapshot. Clients receive LOADING meanwhile.
func (f *Follower) Load(ctx context.Context, in io.Reader) (db int, err error) {
	at, err := f.o.Disk.Replace(ctx, in, f.clear, f.limitMemory)
	return at.DB, err
}

// Replay applies an append-only file written by Redis, as if a master had sent it. It returns the
// length of the intact part, and an error if any command failed.
func (f *Follower) Replay(in io.Reader) (intact int64, err error) {
	f.replaying = true
	defer func() { f.replaying = false }()
	limits := f.limits()
	intact, err = replicate.Replay(bufio.NewReaderSize(in, 1<<20), &limits, f.applyAll)
	if n := f.failures.Load() - f.skipped.Load(); err == nil && n > 0 {
		err = fmt.Errorf("%d of the commands failed, most recently %s", n, *f.lastFailure.Load())
	}
	return intact, err
}

// Origin returns a function that gives a snapshot its position in the master's history. It returns
// nil if the node has no master or has diverged from it.
func (f *Follower) Origin() func(mark func()) persist.Origin {
	link := f.Link()
	if link == nil || f.failures.Load() > 0 {
		return nil
	}
	return func(mark func()) (o persist.Origin) {
		link.Still(func(at replicate.Position) {
			mark()
			o = persist.Origin{ID: at.ID, Offset: at.Offset, DB: at.DB, SourceMajor: f.o.Disk.SourceMajor()}
		})
		return o
	}
}

// clear deletes all data, and frees its memory before the snapshot is loaded.
func (f *Follower) clear() {
	f.call.DB.Begin(0, true)
	f.call.DB.FlushAll(false)
	f.o.Scripts.UndefineAll()
	f.o.Tracking.Flushed(-1)
	for f.ks.Maintain(64) {
	}
}

// limitMemory returns an error if the master's data is too far over maxmemory. The node evicts keys
// itself only if replica-ignore-maxmemory is no.
func (f *Follower) limitMemory() error {
	over := f.ks.Over()
	if over <= 0 {
		return nil
	}
	if !f.o.Config.Bool("replica-ignore-maxmemory") {
		f.o.Node.EvictToLimit(f.o.Now().UnixMilli())
		return nil
	}
	limit := f.ks.MaxMemory()
	if over > reserve.ReplicaOvershoot.Of(limit) {
		return fmt.Errorf("the data exceeds this replica's maxmemory (%d bytes) by %d bytes. Raise maxmemory, or allow eviction with 'replica-ignore-maxmemory no'", limit, over)
	}
	f.memoryWarning.Do(func() {
		f.o.Logger.Warn("the master's data exceeds maxmemory on this node. Raise the limit, because replication stops when the data is 10 percent over it")
	})
	return nil
}
