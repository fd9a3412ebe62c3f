package shard

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

const (
	// samplesPerStep is the minimum number of keys that are counted before the sampling rate is halved.
	samplesPerStep = 2048
	// maxCountedKeys limits how long one request holds the lock.
	maxCountedKeys = 128
	// maxLinks limits the pairs of partitions that are counted in one interval.
	maxLinks = 1024
)

// demandCounter counts requests by partition, so that leaders can follow the traffic. Each interval
// starts with exact counts and samples ever fewer requests, so the cost grows with the logarithm of the load.
type demandCounter struct {
	skipMask atomic.Uint32 // one in skipMask+1 requests is counted
	disabled atomic.Bool

	mu       sync.Mutex // guards the fields below
	samples  int
	requests uint64 // numbers the sampled requests
	loads    []partitionLoad
	links    map[[2]int]int64
	leased   []int64 // by partition, leaseDemand.served at the end of the previous interval
}

type partitionLoad struct {
	meta.Load
	lastRequest uint64 // a request with several keys in the partition counts once
}

// sample returns how many requests the current one stands for, or 0 if it is not counted.
func (d *demandCounter) sample() int64 {
	mask := d.skipMask.Load()
	if mask != 0 && rand.Uint32()&mask != 0 {
		return 0
	}
	return int64(mask) + 1
}

// addSamples must be called with mu held.
func (d *demandCounter) addSamples(n int) {
	if d.samples += min(n, len(d.loads)); d.samples >= max(samplesPerStep, 32*len(d.loads)) {
		d.samples = 0
		d.skipMask.Store(d.skipMask.Load()<<1 | 1)
	}
}

// countCall counts a command of one of this node's clients.
func (l *Log) countCall(c *engine.Call) {
	l.activity.note()
	weight := l.demand.sample()
	if weight == 0 {
		return
	}
	if c.Age != command.Newest && c.Age != command.ByLease && !c.Cmd.Is(command.Write) {
		return // a follower can serve it
	}
	if i := c.Cmd.OneKey(); i != 0 {
		l.addRequest(c.Args[i:i+1], c.Home, weight)
		return
	}
	c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0])
	l.addRequest(c.Keys, c.Home, weight)
}

// countTransaction counts a transaction or script, unless another node has forwarded it.
func (l *Log) countTransaction(t *engine.Batch) {
	l.activity.note()
	if weight := l.demand.sample(); weight != 0 && t.Seq == 0 {
		l.addRequest(t.Keys, t.OneSlot, weight)
	}
}

// countIn counts a request whose keys are all in partition p.
func (l *Log) countIn(p int, clusterPort bool) {
	l.activity.note()
	d := &l.demand
	if weight := d.sample(); weight != 0 {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.loads[p].add(clusterPort, weight)
		d.addSamples(1)
	}
}

func (l *Log) addRequest(keys [][]byte, clusterPort bool, weight int64) {
	if len(keys) == 0 {
		return
	}
	keys = keys[:min(len(keys), maxCountedKeys)]
	d := &l.demand
	d.mu.Lock()
	defer d.mu.Unlock()
	d.requests++
	for _, key := range keys {
		if load := &d.loads[l.partOf(key)]; load.lastRequest != d.requests {
			load.lastRequest = d.requests
			load.add(clusterPort, weight)
		}
	}
	d.addSamples(len(keys))
}

func (load *partitionLoad) add(clusterPort bool, weight int64) {
	if clusterPort {
		load.Routed += weight
	} else {
		load.Plain += weight
	}
}

// countLinks counts a transaction that has locked other partitions in addition to its home. It does not sample,
// because the few transactions among many other requests would then be counted too roughly for a stable placement.
func (l *Log) countLinks(home int, others []*heldPartition, transactions int) {
	d := &l.demand
	weight := int64(transactions)
	if len(others) == 0 {
		return
	}
	if placer, ok := l.cluster.(leaderPlacer); ok {
		placer.NoteTransaction(lockedPartitions(home, others))
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.loads[home].Spanning += weight
	for _, h := range others {
		d.loads[h.p].Spanning += weight
		if pair := [2]int{home, h.p}; len(d.links) < maxLinks || d.links[pair] != 0 {
			d.links[pair] += weight
		}
	}
}

// TakeTraffic implements cluster.TrafficSource.
func (l *Log) TakeTraffic() *meta.Traffic {
	d, t := &l.demand, new(meta.Traffic)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.leased == nil {
		d.leased = make([]int64, len(d.loads))
	}
	for p, load := range d.loads {
		served := l.parts[p].follower.demand.served.Load()
		load.Leased, d.leased[p] = served-d.leased[p], served
		if load.Load != (meta.Load{}) {
			load.Partition = p
			t.Loads = append(t.Loads, load.Load)
		}
	}
	for pair, count := range d.links { // order: the controller adds them up
		t.Links = append(t.Links, meta.Link{Home: pair[0], Other: pair[1], Count: count})
	}
	clear(d.loads)
	clear(d.links)
	d.samples = 0
	t.Weight = int64(d.skipMask.Swap(0)) + 1
	return t
}

// SetFollowsTraffic sets whether leaders may follow the traffic. They do by default.
func (l *Log) SetFollowsTraffic(follows bool) { l.demand.disabled.Store(!follows) }

// FollowsTraffic implements cluster.TrafficSource.
func (l *Log) FollowsTraffic() bool { return !l.demand.disabled.Load() }

// Streaming implements cluster.TrafficSource.
func (l *Log) Streaming() bool {
	for p := range l.parts {
		if l.parts[p].tap.Load() != nil {
			return true
		}
	}
	return l.ks.Pacer().Active() // a cut is open
}
