package chaos

import (
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"time"
)

// In full-memory mode, the cluster evicts and expires keys throughout a run. Prefix rules protect
// the keys of the regular clients, so their checks apply unchanged.

// protectedPrefixes cover every checked key. The single letters cover smallKeys, and also
// "acc:", "list:", "set:" and "str:".
var protectedPrefixes = []string{"a", "bag:", "bank:", "counter", keptPrefix, "l", "n", "queue:", "reg:", "s"} // sorted

// useFullMemory returns byDefault, unless CHAOS_FULL_MEMORY is 1 or 0.
func useFullMemory(byDefault bool) bool {
	if forced := os.Getenv("CHAOS_FULL_MEMORY"); forced != "" {
		return forced != "0"
	}
	return byDefault
}

// evictionPolicy returns a policy that would evict the checked keys if they were not protected.
func evictionPolicy(seed uint64) string {
	policies := append([]string{"random"}, mainPolicies...)
	return "allkeys-" + policies[rand.New(rand.NewPCG(seed, 4)).IntN(len(policies))]
}

// removals counts the keys that a cluster has removed by itself.
type removals struct{ evicted, expired int64 }

// memoryPressure keeps a simulated or real cluster at maxmemory.
type memoryPressure struct {
	clients  []*cacheClient
	removals func() removals // reads the servers' counters, which a restart resets
}

// writingTime limits a loop of writes to a minute. Each iteration counts for a second at most, because one lost message
// can stall a transaction for 10 s, and a lossy simulation has several such stalls while it fills the cluster.
type writingTime struct {
	last  time.Time
	spent time.Duration
}

// isOver must be called once per iteration.
func (w *writingTime) isOver() bool {
	if !w.last.IsZero() {
		w.spent += min(time.Since(w.last), time.Second)
	}
	w.last = time.Now()
	return w.spent > time.Minute
}

// fill writes until the cluster evicts.
func (p *memoryPressure) fill() error {
	for limit := new(writingTime); p.removals().evicted == 0; time.Sleep(time.Millisecond) {
		if limit.isOver() {
			return fmt.Errorf("no key was evicted while filling the cluster: %v", p)
		}
		p.eachClient((*cacheClient).load)
	}
	return nil
}

// during runs the clients while faults runs, and returns the violations that they found.
func (p *memoryPressure) during(faults func()) (violations []string) {
	stop := make(chan struct{})
	var running sync.WaitGroup
	for _, c := range p.clients {
		running.Go(func() { c.run(stop) })
	}
	stopClients := sync.OnceFunc(func() { close(stop); running.Wait() })
	defer stopClients()
	faults()
	stopClients()
	if err := p.awaitRemovals(); err != nil {
		violations = append(violations, err.Error())
	}
	p.eachClient((*cacheClient).readAll)
	for _, c := range p.clients {
		violations = append(violations, c.violations...)
	}
	return violations
}

// awaitRemovals writes until there is another eviction and another expiration. A node that has joined adds
// memory, so it may have to fill the cluster again.
func (p *memoryPressure) awaitRemovals() error {
	before := p.removals()
	for limit := new(writingTime); ; time.Sleep(50 * time.Millisecond) {
		now := p.removals()
		if now.evicted > before.evicted && now.expired > before.expired {
			return nil
		}
		if limit.isOver() {
			return fmt.Errorf("want evictions and expirations after the faults, but the counters went from %+v to %+v", before, now)
		}
		p.eachClient(func(c *cacheClient) {
			c.send(c.set(c.newKey(), c.newExpiry()))
			if now.evicted <= before.evicted {
				c.load()
			}
		})
	}
}

func (p *memoryPressure) eachClient(do func(*cacheClient)) {
	var all sync.WaitGroup
	for _, c := range p.clients {
		all.Go(func() { do(c) })
	}
	all.Wait()
}

// String summarizes the clients' observations. The clients must not be running.
func (p *memoryPressure) String() string {
	var seen removals
	transactions := 0
	for _, c := range p.clients {
		seen.evicted += c.seen.evicted
		seen.expired += c.seen.expired
		transactions += c.transactions
	}
	return fmt.Sprintf("full memory: %d keys evicted, %d expired, %d cache transactions", seen.evicted, seen.expired, transactions)
}
