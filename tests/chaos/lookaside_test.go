package chaos

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

const (
	cacheBytes    = 16 << 20
	meanValue     = 3000
	zipfKeys      = 50_000
	pipelineDepth = 400
)

// cacheCase is a cluster and a look-aside workload.
type cacheCase struct {
	policy     string
	nodes      int // 0: 3
	partitions int // 0: 16
	durable    bool
	leaderMode leaderMode
	prefixes   [][]string                     // arguments of PREFIX SET
	key        func(rnd *rand.Rand) string    // nil: zipfKey
	ttl        func(key string) time.Duration // nil or 0: none
}

// zipfRank draws a number from 1 to zipfKeys with Zipf exponent 0.9.
func zipfRank(rnd *rand.Rand) int {
	return int(math.Pow(rnd.Float64()*(math.Pow(zipfKeys, 0.1)-1)+1, 10))
}

func zipfKey(rnd *rand.Rand) string { return "k:" + strconv.Itoa(zipfRank(rnd)) }

// lookAside sends the same requests to a simulated cluster and to a standalone keyspace
// with the same memory for distinct keys.
type lookAside struct {
	cacheCase
	w       *world
	single  *store.Keyspace
	rnd     *rand.Rand
	zeros   []byte
	entry   func() int // chooses the node that receives a pipeline
	written int64      // bytes, to the standalone keyspace
}

// hitCounts are the results of a period.
type hitCounts struct{ requests, cluster, single int }

// loss returns by how many percentage points the cluster's hit ratio is lower.
func (h hitCounts) loss() float64 { return 100 * float64(h.single-h.cluster) / float64(h.requests) }

func (h hitCounts) String() string {
	return fmt.Sprintf("cluster %.1f %%, single node %.1f %%", 100*float64(h.cluster)/float64(h.requests), 100*float64(h.single)/float64(h.requests))
}

// startLookAside must be called in a synctest bubble.
func startLookAside(t *testing.T, c cacheCase, seed uint64, dir string) *lookAside {
	w := newWorld(t, seed, dir)
	w.net.Set(sim.Options{Seed: seed, MinDelay: 200 * time.Microsecond, MaxDelay: 200 * time.Microsecond})
	w.nodes = make([]*simulated, cmp.Or(c.nodes, 3))
	w.lossy, w.logBytes, w.durable, w.parts, w.maxMemory, w.policy = false, 8<<20, c.durable, c.partitions, cacheBytes, c.policy
	w.leaderMode = c.leaderMode
	t.Cleanup(w.end)
	w.start()
	time.Sleep(5 * time.Second) // leaders spread
	// The stripes of a large node. Their fixed overhead would otherwise dominate at this small size.
	stripes := w.node(0).ks.Stripes()
	single, err := store.Open(store.Options{Stripes: stripes, MaxMemory: cacheBytes * int64(len(w.nodes)) / 3, Policy: c.policy, Seed: seed})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { single.Close() })
	la := &lookAside{cacheCase: c, w: w, single: single, rnd: rand.New(rand.NewPCG(seed, 48)), zeros: make([]byte, 2*meanValue)}
	la.entry = func() int { return la.rnd.IntN(len(w.nodes)) }
	if la.key == nil {
		la.key = zipfKey
	}
	for _, words := range c.prefixes {
		la.setPrefix(append([]string{"PREFIX", "SET"}, words...))
	}
	return la
}

func (la *lookAside) setPrefix(words []string) {
	la.pipeline([][][]byte{toArgs(words)})
	p, err := command.ReadPrefix(toArgs(words))
	if err != nil {
		la.w.t.Fatal(err)
	}
	db := la.single.View()
	db.LockAll()
	defer db.Unlock()
	db.SetPrefix(p)
}

// run continues until the standalone cache has turned over the given number of times.
func (la *lookAside) run(turnovers float64) (h hitCounts) {
	for end := la.written + int64(turnovers*float64(la.single.MaxMemory())); la.written < end && !la.w.t.Failed(); {
		keys := make([]string, pipelineDepth)
		for i := range keys {
			keys[i] = la.key(la.rnd)
		}
		h.requests += len(keys)
		h.cluster += la.askCluster(keys)
		h.single += la.askSingle(keys)
		time.Sleep(40 * time.Millisecond)
	}
	return h
}

func (la *lookAside) valueOf(key string) (value []byte, expireAt int64) {
	if la.ttl != nil && la.ttl(key) > 0 {
		expireAt = time.Now().Add(la.ttl(key)).UnixMilli()
	}
	return la.zeros[:1+xxhash.Sum64String(key)%uint64(len(la.zeros))], expireAt
}

// askCluster reads with STRLEN, which counts as an access and copies no value.
func (la *lookAside) askCluster(keys []string) (hits int) {
	var reads, writes [][][]byte
	for _, key := range keys {
		reads = append(reads, toArgs([]string{"STRLEN", key}))
	}
	for i, reply := range la.pipeline(reads) {
		if reply.Int > 0 {
			hits++
			continue
		}
		value, expireAt := la.valueOf(keys[i])
		set := [][]byte{[]byte("SET"), []byte(keys[i]), value}
		if expireAt != 0 {
			set = append(set, []byte("PXAT"), strconv.AppendInt(nil, expireAt, 10))
		}
		writes = append(writes, set)
	}
	la.pipeline(writes)
	return hits
}

// pipeline sends commands to one node. Any error reply fails the test.
func (la *lookAside) pipeline(commands [][][]byte) []protocol.Reply {
	var out protocol.Writer
	la.w.node(la.entry()).pipeline(&out, commands)
	in, replies := protocol.NewDecoder(newReader(out.Drain())), make([]protocol.Reply, len(commands))
	for i := range replies {
		r, err := in.Read()
		if replies[i] = r; judge(r, err) != done && !la.w.t.Failed() {
			la.w.t.Errorf("%s %s: %s, %v", commands[i][0], commands[i][1], r.Str, err)
		}
	}
	return replies
}

// pipeline runs commands as a session does that has received them together.
func (n *simulated) pipeline(out *protocol.Writer, commands [][][]byte) {
	calls := n.log.NewInflight()
	c := n.prepare(out, 0, 1, toArgs([]string{"DBSIZE"}))
	for _, args := range commands {
		c.Cmd, _ = n.world.table.Resolve(args)
		if c.Args, c.Inflight = args, calls; calls.Taken() > 0 {
			c.Out = calls.Out()
		}
		if c.Cmd.Is(command.Write) {
			n.log.Propose(c)
		} else {
			n.log.Read(c)
		}
	}
	n.complete(calls, out)
}

func (la *lookAside) askSingle(keys []string) (hits int) {
	ks, db, now := la.single, la.single.View(), time.Now().UnixMilli()
	db.Begin(now, false)
	var missed []string
	for _, key := range keys {
		db.LockKey([]byte(key))
		if _, ok := db.Get([]byte(key)); !ok {
			missed = append(missed, key)
		}
		db.Unlock()
	}
	for _, key := range missed {
		value, expireAt := la.valueOf(key)
		db.LockKey([]byte(key))
		db.SetString([]byte(key), value, expireAt)
		db.Unlock()
		la.written += int64(len(value))
		for ks.EvictCrowded(now) || ks.Over() > 0 && ks.Evict(now) {
		}
	}
	return len(keys) - len(missed)
}

// partitionSizes returns the size of each partition in KiB.
func (la *lookAside) partitionSizes() []int64 {
	sizes := make([]int64, cmp.Or(la.partitions, shares))
	for _, i := range la.w.running() {
		for p := range sizes {
			sizes[p] = max(sizes[p], la.w.node(i).ks.PartitionBytes(p)>>10)
		}
	}
	return sizes
}
