// Package keystats reports which keys use a cluster's memory and time: statistics by prefix, the
// largest keys, hot keys and slow commands. It also explains single keys (explain.go).
//
// The node that is asked merges one part from every node (report.go). Sizes come from a scan of the partitions
// that a node leads (census.go), so each key counts once. Scans run only on request. Hit ratios
// come from a sample of the lookups that each node serves (lookups.go).
//
// Followers serve reads too, and each replica marks only its own. A leader therefore asks the other nodes about
// a sample of the keys that it has never read, and scales its count by their answers (unread.go).
// Replicating the marks would let them survive a restart, but would cost a message for each first read.
package keystats

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/stats"
	"github.com/cachedserver/cached/server/store"
)

// Options are the dependencies of a Reporter.
type Options struct {
	Keyspace *store.Keyspace
	Stats    *stats.Stats
	HotKeys  *stats.HotKeys
	Slow     func() []activity.SlowCommand
	Member   *membership.Membership
	Now      func() time.Time // the keyspace's clock

	// AppliedTime returns the time of the last entry that this node has applied in a partition, in ms.
	AppliedTime func(partition int) int64
	// Origin, if set, describes the other cluster that has written a mark's version, or returns "".
	Origin func(store.Mark) string
}

// Reporter produces reports. It is safe for concurrent use.
type Reporter struct {
	o           Options
	lookups     recentLookups
	history     databaseHistory
	led, stored censusCache
	scrape      scrapeCache

	closed atomic.Bool
	mu     sync.Mutex // orders the start of a task before Close
	active atomic.Int32
	tasks  sync.WaitGroup
}

// maxTasks limits the goroutines that can pile up while a script holds a stripe.
const maxTasks = 256

// New returns a Reporter. It starts no background work.
func New(o Options) *Reporter {
	// All counters begin at zero. The first real sample may come after the first requests.
	return &Reporter{o: o, history: databaseHistory{samples: []databaseSample{{at: time.Now()}}}}
}

// Close stops all scans and waits until the keyspace is no longer used.
func (r *Reporter) Close() {
	r.mu.Lock()
	r.closed.Store(true)
	r.mu.Unlock()
	r.tasks.Wait()
}

// start runs a task in a goroutine. It returns false if the Reporter is closed or overloaded.
func (r *Reporter) start(task func()) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed.Load() || r.active.Load() >= maxTasks {
		return false
	}
	r.active.Add(1)
	r.tasks.Go(func() {
		defer r.active.Add(-1)
		task()
	})
	return true
}

// await waits until done is closed or the timeout expires. A nil channel counts as closed.
func await(done <-chan struct{}, timeout time.Duration) {
	if done == nil {
		return
	}
	select {
	case <-done:
	case <-time.After(timeout):
	}
}
