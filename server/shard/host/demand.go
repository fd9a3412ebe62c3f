package host

import (
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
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

// Demand counts requests by partition, so that leaders can follow the traffic. Each interval
// starts with exact counts and samples ever fewer requests, so the cost grows with the logarithm of the load.
type Demand struct {
	Transactions, Routed PrefixCounter // see meta.PrefixTraffic

	sampler
	host     *Host
	mix      [len(layout.Kinds)]mixCounter
	disabled atomic.Bool

	mu       sync.Mutex // guards the fields below
	samples  int
	requests uint64 // numbers the sampled requests
	loads    []partitionLoad
	links    map[[2]int]int64
	leased   []int64 // by partition, the total reads that leases had served when the interval began
}

// NewDemand returns a counter for h's partitions.
func NewDemand(h *Host) *Demand {
	n := h.Layout().Limit()
	return &Demand{host: h, loads: make([]partitionLoad, n), leased: make([]int64, n), links: map[[2]int]int64{}}
}

type partitionLoad struct {
	meta.Load
	lastRequest uint64 // a request with several keys in the partition counts once
}

// addSamples must be called with mu held.
func (d *Demand) addSamples(n int) {
	partitions := d.host.Layout().Durable().MaxCount()
	if d.samples += min(n, partitions); d.samples >= max(samplesPerStep, 32*partitions) {
		d.samples = 0
		d.halve()
	}
}

// CountCall counts a command of one of this node's clients.
func (d *Demand) CountCall(c *engine.Call) {
	d.host.Activity.Note()
	weight := d.sample()
	if weight == 0 {
		return
	}
	if c.Age != command.Newest && c.Age != command.ByLease && !c.Cmd.Is(command.Write) {
		return // a follower can serve it
	}
	if i := c.Cmd.OneKey(); i != 0 {
		d.addRequest(c.DB.Index(), c.Args[i:i+1], c.Home || c.Routed, weight)
		return
	}
	c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0])
	d.addRequest(c.DB.Index(), c.Keys, c.Home || c.Routed, weight)
}

// CountTransaction counts a transaction or script, unless another node has forwarded it.
func (d *Demand) CountTransaction(t *engine.Batch) {
	d.host.Activity.Note()
	if weight := d.sample(); weight != 0 && t.Seq == 0 {
		d.addRequest(t.DB.Index(), t.Keys, t.OneSlot || t.Routed, weight)
	}
}

// CountIn counts a request whose keys are all in partition p.
func (d *Demand) CountIn(p int, clusterPort bool) {
	d.host.Activity.Note()
	if weight := d.sample(); weight != 0 {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.loads[p].add(clusterPort, weight)
		d.addSamples(1)
	}
}

func (d *Demand) addRequest(db int, keys [][]byte, clusterPort bool, weight int64) {
	if len(keys) == 0 {
		return
	}
	keys = keys[:min(len(keys), maxCountedKeys)]
	d.mu.Lock()
	defer d.mu.Unlock()
	d.requests++
	for _, key := range keys {
		if load := &d.loads[d.host.Layout().In(db).Of(key)]; load.lastRequest != d.requests {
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

// CountLinks counts a transaction that has locked partitions, of which the first is its home. It does not sample,
// because the few transactions among many other requests would then be counted too roughly for a stable placement.
func (d *Demand) CountLinks(partitions []int, transactions int) {
	home, others, weight := partitions[0], partitions[1:], int64(transactions)
	if len(others) == 0 {
		return
	}
	if placer, ok := d.host.Cluster.(LeaderPlacer); ok {
		placer.NoteTransaction(partitions)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.loads[home].Spanning += weight
	for _, p := range others {
		d.loads[p].Spanning += weight
		if pair := [2]int{home, p}; len(d.links) < maxLinks || d.links[pair] != 0 {
			d.links[pair] += weight
		}
	}
}

// Take ends an interval and returns its counts. leased returns the total reads that a read lease has served in a partition.
func (d *Demand) Take(leased func(p int) int64) *meta.Traffic {
	t := &meta.Traffic{Mix: d.mix[layout.Durable].take(), CacheMix: d.mix[layout.Cache].take()}
	t.Prefixes = meta.PrefixTraffic{Transactions: d.Transactions.take(), Routed: d.Routed.take()}
	d.mu.Lock()
	defer d.mu.Unlock()
	for p, load := range d.loads {
		served := leased(p)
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
func (d *Demand) SetFollowsTraffic(follows bool) { d.disabled.Store(!follows) }

// FollowsTraffic implements cluster.TrafficSource.
func (d *Demand) FollowsTraffic() bool { return !d.disabled.Load() }
