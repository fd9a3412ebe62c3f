package keystats

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/store"
)

const (
	keysShown   = 20
	maxShownLen = 1024 // bytes of a large key's name

	// A scan rests after each batch of index segments, which takes about a millisecond.
	batchSegments = 32
	batchRest     = 3 * time.Millisecond
	// reusePerKey is how long a result is reused for each key in it. It is about a hundred times
	// the cost of visiting a key, so that constant polling costs about 1% of a core.
	reusePerKey = 20 * time.Microsecond
	// censusWait is how long a request waits for a census before it takes the previous one.
	censusWait = time.Second
)

// scan is the result of visiting all keys of some partitions.
type scan struct {
	layout     *layout.Cluster
	partitions []int
	counters   []store.PartitionCounters // of each partition, before the scan
	rules      []string
	tables     tables
	largest    []activity.LargeKey
	keys       int
}

// census is a scan combined with the reads of other nodes. It is immutable.
type census struct {
	*scan
	rows     []activity.PrefixStats
	complete bool // all nodes reported their reads
	finished time.Time
}

// censusCache shares a census between requests.
type censusCache struct {
	mu      sync.Mutex // guards the fields below
	last    *census
	running chan struct{} // closed when the census in progress ends; nil if there is none
}

func (c *census) covers(l *layout.Cluster, partitions []int, rules []string) bool {
	return c != nil && c.layout == l && slices.Equal(c.partitions, partitions) && slices.Equal(c.rules, rules)
}

// census returns the latest census of some partitions, or nil. It starts a new one if that is due.
func (r *Reporter) census(cache *censusCache, partitions []int, rules []string) (c *census, scanning bool) {
	await(r.refresh(cache, partitions, rules), censusWait)
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if !cache.last.covers(r.o.Keyspace.Layout(), partitions, rules) {
		return nil, true
	}
	return cache.last, cache.running != nil
}

func (r *Reporter) refresh(cache *censusCache, partitions []int, rules []string) <-chan struct{} {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	last, l := cache.last, r.o.Keyspace.Layout()
	usable := last.covers(l, partitions, rules)
	if cache.running != nil || usable && time.Since(last.finished) < time.Duration(last.keys)*reusePerKey {
		return cache.running
	}
	done := make(chan struct{})
	started := r.start(func() {
		defer close(done)
		next := &census{scan: &scan{layout: l, partitions: partitions, rules: rules}}
		for _, p := range partitions {
			next.counters = append(next.counters, r.o.Keyspace.PartitionCounters(p))
		}
		if usable && slices.Equal(last.counters, next.counters) {
			next.scan = last.scan
		} else if !r.run(next.scan) {
			return
		}
		next.rows, next.complete = r.subtractPeerReads(next.tables)
		next.finished = time.Now()
		cache.mu.Lock()
		defer cache.mu.Unlock()
		cache.last, cache.running = next, nil
	})
	if started {
		cache.running = done
	}
	return cache.running
}

// run visits the keys of a scan. It returns false if Close interrupted it.
func (r *Reporter) run(s *scan) bool {
	proceed := r.pacer()
	for _, p := range s.partitions {
		r.o.Keyspace.Census(p, r.o.Now().UnixMilli(), s.visit, proceed)
	}
	return !r.closed.Load()
}

func (s *scan) visit(k *store.KeyInfo) {
	var r *row
	var t *table
	if k.HasRule {
		t = s.tables.in(activity.AllDatabases)
		r = t.row(k.Rule, true)
	} else {
		t = s.tables.in(k.ID.DB())
		r = t.ofKey(k.Name, k.Bytes)
	}
	s.keys++
	switch {
	case k.Protected:
		r.Protected += k.Bytes
	case k.IsRecord:
		r.RecordBytes += k.Bytes
	default:
		r.ValueBytes += k.Bytes
	}
	r.Keys++
	r.Bytes += k.Bytes
	if !k.HasTTL {
		r.NoTTL++
	}
	if !k.Read {
		r.NeverRead++
		r.unread.add(k.ID, t.sampleLimit())
	}

	if len(s.largest) < keysShown || k.Bytes > s.largest[keysShown-1].Bytes {
		s.addLarge(k)
	}
}

func (s *scan) addLarge(k *store.KeyInfo) {
	name := string(k.Name[:min(len(k.Name), maxShownLen)])
	large := activity.LargeKey{Key: activity.Text(name), DB: k.ID.DB(), Type: k.Kind.String(), Bytes: k.Bytes, HasTTL: k.HasTTL, Length: knownLength(k.Length())}
	large.Escaped, large.Truncated = large.Key != name, len(k.Name) > maxShownLen
	if large.Truncated {
		large.Key += "…"
	}
	s.largest = keepLargest(append(s.largest, large))
}

func keepLargest(list []activity.LargeKey) []activity.LargeKey {
	slices.SortFunc(list, func(a, b activity.LargeKey) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Key, b.Key))
	})
	return list[:min(len(list), keysShown)]
}
