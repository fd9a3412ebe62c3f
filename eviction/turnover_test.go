package eviction

import (
	"math/rand/v2"
	"testing"
)

// A part may grow by any factor after it has lost entries, which widens the step several times in a row.
func TestTurnoverDatesTheOldestEntryOfAGrowingPart(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		var turn turnover
		ticks := []uint64{1 << 50} // of all additions
		turn.renew(ticks[0], 0)
		add := func(entries int) {
			ticks = append(ticks, ticks[len(ticks)-1]+random.Uint64N(1000))
			turn.renew(ticks[len(ticks)-1], entries)
		}

		size := 1 + random.IntN(300)
		for i := range random.IntN(2000) {
			add(min(i+1, size))
		}
		for entries := min(len(ticks), size); entries < 5000; entries++ {
			add(entries)
			oldest, step := len(ticks)-entries-1, 1<<turn.shift
			earliest, latest := ticks[max(oldest-step, 0)], ticks[min(oldest+step, len(ticks)-1)]
			if got := turn.tickOf(entries + 1); got < earliest || got > latest {
				t.Fatalf("seed %d: the oldest of %d entries has tick %d, want %d to %d", seed, entries+1, got, earliest, latest)
			}
		}
	}
}

// Spared entries make a policy ask for more additions than it has announced, and restored entries arrive in any order.
func TestTurnoverNeverInventsATick(t *testing.T) {
	const first, spread = 1 << 50, 1 << 20
	random := rand.New(rand.NewPCG(1, 0))
	var ordered, shuffled turnover
	for i := range uint64(10_000) {
		ordered.renew(first+i, 200)
		shuffled.renew(first+random.Uint64N(spread), 200)
	}

	for n := 1; n < 2000; n++ {
		if older, newer := ordered.tickOf(n+1), ordered.tickOf(n); older > newer {
			t.Fatalf("addition %d from the end has tick %d, which is after the next one's %d", n+1, older, newer)
		}
		if got := shuffled.tickOf(n); got < first || got >= first+spread {
			t.Fatalf("addition %d from the end has tick %d, which is outside the range of all ticks", n, got)
		}
	}
}

// Without reads, every instance is equally useful. One that reports a wrong age takes all the memory.
func TestInstancesStayEqualWhenDeletedKeysReturn(t *testing.T) {
	const instances = 16
	for _, name := range Names() {
		if name == "ttl" { // the keys have no TTL
			continue
		}
		c := newSplitCache(t, name, instances)
		c.write(0, 100_000, 78_000)
		c.deleteAll()
		c.write(0, 20_000, 16_000)
		c.write(200_000, 240_000, 16_000)

		for i, p := range c.policies {
			if share := 16_000 / instances; p.Len() < share/2 || p.Len() > 2*share {
				t.Errorf("%s: instance %d has %d entries, want about %d", name, i, p.Len(), share)
			}
		}
	}
}

// splitCache evicts from the coldest of several instances. A key determines its instance and its slot.
type splitCache struct {
	policies []Policy
	entries  int
	tick     uint64
}

func newSplitCache(t *testing.T, name string, instances int) *splitCache {
	c := &splitCache{tick: 1 << 50}
	for range instances {
		p, err := New(name, Options{})
		if err != nil {
			t.Fatal(err)
		}
		c.policies = append(c.policies, p)
	}
	return c
}

// write adds the keys in the range [first, end), and keeps at most limit entries.
func (c *splitCache) write(first, end uint32, limit int) {
	instances := uint32(len(c.policies))
	for key := first; key < end; key++ {
		if c.entries == limit {
			c.evict()
		}
		e := entry(uint64(key))
		c.tick += 1000
		e.Tick = c.tick
		c.policies[key%instances].Add(key/instances, e)
		c.entries++
	}
}

func (c *splitCache) evict() {
	var coldest int
	var most uint64
	for i, p := range c.policies {
		if f, ok := p.(Forecaster); ok {
			f.Advance(c.tick)
		}
		if cold := p.Coldness(); cold > most {
			coldest, most = i, cold
		}
	}
	slot, _ := c.policies[coldest].Victim()
	c.policies[coldest].Evict(slot, entry(uint64(int(slot)*len(c.policies)+coldest)).Hash)
	c.entries--
}

func (c *splitCache) deleteAll() {
	for _, p := range c.policies {
		for p.Len() > 0 {
			slot, _ := p.Victim()
			p.Remove(slot)
		}
	}
	c.entries = 0
}
