package chaos

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/shard/replica"
)

const (
	simulatedMaxMemory = 2 << 20
	roomyMaxMemory     = 1 << 30 // of the other seeds
	simulatedValueSize = 4 << 10
)

// chooseMemoryMode puts every fifth seed in full-memory mode. It must be called before start.
func (w *world) chooseMemoryMode() {
	if useFullMemory(w.seed%5 == 0) {
		w.fillMemory()
	}
}

// fillMemory selects full-memory mode. It must be called before start.
func (w *world) fillMemory() {
	w.maxMemory, w.policy, w.logBytes = simulatedMaxMemory, evictionPolicy(w.seed), cmp.Or(w.logBytes, simulatedMaxMemory/8)
	if !w.brief { // a long history uses more databases, whose indexes count against maxmemory
		w.maxMemory *= 3
	} else { // a leader's handles, policy tables and partly used pages can take 2.3 MiB without any keys
		w.maxMemory += simulatedMaxMemory / 2
	}
	for _, prefix := range protectedPrefixes {
		w.rules = append(w.rules, replica.Rule{Prefix: prefix, Said: "SET POLICY noeviction"})
	}
	w.pressure = &memoryPressure{removals: w.removals}
	for id := range 3 {
		rnd := rand.New(rand.NewPCG(w.seed, uint64(id)+500))
		w.pressure.clients = append(w.pressure.clients, newCacheClient(id, w.seed, simulatedValueSize, func() stage {
			w.mu.Lock()
			defer w.mu.Unlock()
			return &visit{w: w, node: rnd.IntN(len(w.nodes)), rnd: rnd}
		}))
	}
}

// underPressure runs faults, with full memory if the seed uses that mode.
func (w *world) underPressure(faults func()) {
	defer func() {
		for _, violation := range checkFloor(w.pressure != nil, w.readFloors) {
			w.t.Error(violation)
		}
	}()
	if w.pressure == nil {
		faults()
		return
	}
	if err := w.pressure.fill(); err != nil {
		w.t.Error(err)
		return
	}
	for _, violation := range w.pressure.during(faults) {
		w.t.Error(violation)
	}
	overLimit := func(i int) bool { return w.node(i).ks.Over() > 0 }
	for end := time.Now().Add(10 * time.Second); slices.ContainsFunc(w.running(), overLimit); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			w.t.Error("a node stays above maxmemory after the last write")
			return
		}
	}
}

// timedOutForMemory reports whether a write was refused after it had waited for evictions for half of the
// write timeout. A fault can stop the evicting partitions for that long. Any earlier OOM is a bug.
func (w *world) timedOutForMemory(r protocol.Reply, waited time.Duration) bool {
	return w.pressure != nil && waited >= time.Second && r.Kind == protocol.ErrorKind && string(r.Str) == protocol.ErrOOM.Error()
}

func (w *world) removals() (sum removals) {
	for _, i := range w.running() {
		stats := w.node(i).ks.Stats()
		sum.evicted += stats.Evicted
		sum.expired += stats.Expired
	}
	return sum
}
