// Package diskguard keeps the data of a cluster node with a WAL within its disk. It has four defenses, in the order
// in which a filling disk meets them:
//
//  1. The node reports the data that its disk holds by the formula of package diskspace, and the leaders evict for
//     that limit if a majority shares it. Otherwise the node gives up replicas.
//  2. When the free space gets close to the size of a snapshot, the node replaces its logs with snapshots.
//  3. The node reports a full disk if no space is left, or if keys that cannot be evicted would soon leave no room for
//     a snapshot. A partition whose majority is full accepts only writes that add no data.
//  4. Those writes, and the snapshot that frees the disk after them, get the space of a ballast file. If the file
//     system keeps the blocks that the ballast frees, the WAL takes over the file for restarts and elections.
//
// A full node that no majority needs keeps its ballast, and fails like a node with any other disk error.
package diskguard

import (
	"context"
	"io/fs"
	"log/slog"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/internal/diskspace"
	"github.com/cachedserver/cached/server/shard/budget"
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/store"
)

// usualCompression is the ratio that is assumed until a node has enough data to measure its own.
const usualCompression = 3

// walRetry is the time within which a failed WAL notices new space.
const walRetry = 2 * time.Second

// Guard watches the disk of one node.
type Guard struct {
	Dir      string
	Node     *cluster.Node
	Keyspace *store.Keyspace
	Memory   *memory.Controller
	Logger   *slog.Logger

	limit      limit
	tappedAt   time.Time       // when the ballast last gave up space; zero once it is restored
	kept       int64           // the least usage.garbage since the last reclaim
	reclaiming <-chan struct{} // nil unless a reclaim is running
	warned     bool
	ratio      float64 // the last measured compression, which outlasts the replicas

	reclaimedData int64 // usage.data when the last reclaim began
}

// Start watches the disk until stop is called, which must happen before the node closes.
func (g *Guard) Start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	g.limit.bytes = math.MaxInt64 // the data on disk may stay, even if the formula allows less
	var running sync.WaitGroup
	running.Go(func() { g.run(ctx.Done()) })
	return func() {
		cancel()
		running.Wait()
	}
}

func (g *Guard) run(stop <-chan struct{}) {
	for {
		u, known := g.measure()
		interval := time.Second
		if known {
			g.check(u)
			if u.share() < diskspace.Needed(u.data)+1<<30 { // a second of writes could fill it
				interval = alarm.Tick
			}
		}

		select {
		case <-stop:
			return
		case <-time.After(alarm.UntilNext(interval)):
		}
	}
}

func (g *Guard) measure() (u usage, known bool) {
	u.ballast = ballastIn(g.Dir).size()
	u.own = u.ballast + sizeOf(filepath.Join(g.Dir, datadir.WALDir))
	u.free, known = diskspace.Free(g.Dir)
	u.others = int64(g.Node.DiskSharers() - 1)

	for p := range g.Keyspace.Layout().Durable().All() {
		size := g.Keyspace.PartitionSize(p)
		u.data, u.largest, u.saved = u.data+size, max(u.largest, size), u.saved+g.Keyspace.PartitionSaved(p)
	}
	return u, known
}

// sizeOf returns the bytes of the files below a directory. It skips files that disappear meanwhile.
func sizeOf(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return nil
		}
		if info, err := entry.Info(); err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}

func (g *Guard) check(u usage) {
	parts := g.Node.Topology().Partitions
	refuses := slices.ContainsFunc(g.Memory.OutOfDisk(), func(p int) bool { return p < len(parts) && budget.Stores(g.Node.ID(), parts[p]) })
	noSpace := g.keepBallast(u, refuses)

	expected := u.data + g.Memory.Backlog()
	g.limit.shareWith(u.others)
	holds := g.limit.update(u.available(), expected, noSpace || g.Node.Starting())
	disk := budget.Disk{Full: noSpace || u.data > g.limit.recoverable()}
	if noSpace || g.Node.Starting() {
		holds = diskspace.Holds(u.available()) // for the status; no limit is in force
	} else if expected > holds/2 || holds < g.fullSize(u) { // a fuller node may need this one for a majority
		disk.Limit = holds
	}
	g.Memory.SetDisk(disk)
	g.reclaim(u, disk.Full)

	space := health.Space{Available: u.available(), Needed: diskspace.Needed(g.fullSize(u)), Holds: holds,
		Evicts: disk.Limit > 0 && u.data > holds-holds/slackShare && g.Keyspace.Evictable() > 0 && g.fillsMemory() && g.Memory.DiskBinds(), Refuses: refuses && disk.Full,
		Others: int(u.others), Exhausted: u.ballast == 0 && u.free < u.step()}
	space.Room, space.Exceeded = max(int64(float64(holds)/max(g.ratio, 1)), 1), disk.Limit > 0 && u.data > holds
	g.Node.SetDiskSpace(space)
	if space.TooSmall() && !g.warned {
		g.warned = true
		g.Logger.Warn(space.Describe("this node"), "dir", g.Dir, "remedy", health.SpaceRemedy)
	}
}

// fillsMemory reports whether the data on disk may grow to maxmemory in normal operation. Protected keys beside a cache
// database do not, because the memory is sized for the cache. A node that has not joined yet cannot tell.
func (g *Guard) fillsMemory() bool {
	s := g.Node.Meta()
	return s.Born() && len(s.Cache.Databases) == 0 || g.Keyspace.EvictsDurable()
}

// fullSize estimates the uncompressed size of the data for which the disk needs room.
func (g *Guard) fullSize(u usage) int64 {
	ratio := 1.0
	if resident := u.data - u.saved; resident > 16<<20 {
		ratio = float64(u.data) / float64(resident)
		g.ratio = ratio
	} else if g.Keyspace.Compression() != store.CompressionOff {
		ratio = usualCompression
	}
	if !g.fillsMemory() {
		return u.data
	}
	return max(u.data, int64(min(float64(g.Keyspace.MaxMemory())*ratio, math.MaxInt64/8)))
}

// keepBallast releases or restores the ballast, and reports whether the disk has no space beside it.
func (g *Guard) keepBallast(u usage, refuses bool) (noSpace bool) {
	b, step := ballastIn(g.Dir), u.step()
	target := min(minSteps*step+u.own/16/step*step, maxBallast)
	missing := max(target-u.ballast, 0)
	if u.free >= missing+2*step {
		if missing > 0 {
			_ = b.grow(target) // the next measurement retries
		}
		g.tappedAt = time.Time{}
		return false
	}

	if u.ballast == 0 {
		_ = b.grow(0) // the WAL may have taken the file, and an empty one shows that the space is used up
	}

	// The entry that the WAL cannot write may be larger than a step. The last step is kept for a restart.
	failed := g.Node.WALFailed(g.Node.ID())
	if refuses && u.ballast > step && (u.free < step/2 || failed && time.Since(g.tappedAt) > walRetry) {
		if !b.release(min(step, u.ballast-step)) {
			g.Node.ExtendWAL(string(b))
		}
		g.tappedAt = time.Now()
	}
	return u.free < step || failed || !g.tappedAt.IsZero() || u.ballast < minSteps*step
}

// reclaim replaces the logs with snapshots if that is due, and if the largest snapshot fits.
func (g *Guard) reclaim(u usage, full bool) {
	if g.reclaiming != nil {
		select {
		case <-g.reclaiming:
			g.reclaiming, g.kept = nil, u.keptBy(g.reclaimedData)
		default:
		}
		return
	}

	g.kept = min(g.kept, u.garbage())
	if g.Node.Starting() || !u.reclaimDue(g.kept, full) {
		return
	}

	if lacks := u.largest + u.step()/2 - u.free; lacks > 0 {
		if !full || lacks > ballastIn(g.Dir).size()-u.step()/2 {
			return
		}
		ballastIn(g.Dir).release(lacks)
		g.tappedAt = time.Now()
	}
	g.reclaiming, g.reclaimedData = g.Node.ReclaimDisk(), u.data
}
