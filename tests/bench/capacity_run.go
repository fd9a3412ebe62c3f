package main

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

// A run consists of periods, and a period of rounds. Memory is sampled after each round, and
// during the warm-up maxmemory is adjusted after each period.
const (
	roundGetsPerMiB = 10 // of the RAM budget
	periodRounds    = 10
	capacityDepth   = 1000
	maxWarmPeriods  = 300
	rssTolerance    = 0.03
)

// capacityRun replays a workload against a deployment whose total RSS must match a budget.
type capacityRun struct {
	deployment
	capacitySetup
	budget, maxmemory int64 // bytes for all processes; for each process

	peakRSS, meanKeys int64 // of the last call of replay
}

func (b *bench) measureCapacity(w corpusWorkload, s capacitySetup, result *capacityResult) (err error) {
	start := time.Now()
	r := capacityRun{capacitySetup: s, budget: int64(b.equalRAM.ramMiB) << 20}
	r.client = lookaside{next: w.start(), depth: capacityDepth, values: w.values}
	if s.cache {
		r.client.db = cacheDB
	}
	if r.servers, result.Label, err = b.startCapacity(s); err != nil {
		return err
	}
	defer r.close()
	writable := r.servers.nodes
	if r.servers.cluster == nil {
		writable = writable[:1]
	}
	if err := r.client.connect(writable); err != nil {
		return err
	}
	if err := r.warmUp(); err != nil {
		return err
	}
	result.WarmUpGets = r.client.gets
	r.client.takeHitPercent()
	if err := r.replay(periodRounds); err != nil {
		return err
	}
	result.MaxmemoryMiB, result.RSSMiB = mebibytes(r.maxmemory), mebibytes(r.peakRSS)
	result.Keys, result.HitPercent = r.meanKeys, r.client.takeHitPercent()
	result.Errors, result.FirstError = r.client.errors, r.client.firstError
	cpu, _, err := r.servers.cpuSince(nil)
	say("%+v (%.0f s, server CPU %.0f s)", *result, time.Since(start).Seconds(), cpu.Seconds())
	return err
}

// warmUp runs until RSS has reached the budget and the cache has evicted a quarter as many keys as it holds.
// It approaches the budget from below, because lowering Redis's maxmemory does not lower its RSS.
func (r *capacityRun) warmUp() error {
	processes := int64(len(r.servers.nodes))
	holders := processes // of keys
	if r.cache && !r.split {
		holders = 2
	}
	r.maxmemory = r.budget / holders * 3 / 4
	if r.servers.cluster != nil {
		r.maxmemory = (r.budget - processes*rssAllowanceMiB<<20) / holders
	}

	var evictedBefore int64
	for period := 1; period <= maxWarmPeriods; period++ {
		for _, c := range r.client.conns {
			if _, err := c.Do("CONFIG", "SET", "maxmemory", fmt.Sprint(r.maxmemory)); err != nil {
				return err
			}
		}
		if err := r.replay(periodRounds); err != nil {
			return err
		}
		stats, err := r.info("stats")
		if err != nil {
			return err
		}
		evicted, unused := stats["evicted_keys"], r.budget-r.peakRSS
		if r.servers.cluster == nil {
			unused = max(unused, 0)
		}
		if evicted > evictedBefore && r.client.sets >= r.meanKeys*5/4 && max(unused, -unused) < r.budget/64 {
			return nil
		}
		if evicted > evictedBefore {
			r.maxmemory += unused / holders * 3 / 4
		}
		evictedBefore = evicted
	}
	return fmt.Errorf("the warm-up did not converge: the total RSS is %.0f MiB", mebibytes(r.peakRSS))
}

// replay runs some rounds, and samples the memory and the number of keys after each.
func (r *capacityRun) replay(rounds int) error {
	var peak, keys int64
	for range rounds {
		if err := r.client.replay(roundGetsPerMiB * int(r.budget>>20)); err != nil {
			return err
		}
		rss, err := r.totalRSS()
		if err != nil {
			return err
		}
		if err := r.awaitCompression(); err != nil {
			return err
		}
		n, err := r.client.conns[0].Int("DBSIZE")
		if err != nil {
			return err
		}
		peak, keys = max(peak, rss), keys+n
	}
	r.peakRSS, r.meanKeys = peak, keys/int64(rounds)
	return nil
}

func (r *capacityRun) totalRSS() (total int64, err error) {
	for _, p := range r.servers.nodes {
		rss, err := p.RSS()
		if err != nil {
			return 0, err
		}
		total += rss
	}
	return total, nil
}

// awaitCompression waits, in a nearly full cache, until the backlog is less than 2 % of the budget or
// compression makes no progress. The result then does not depend on the speed of the machine.
func (r *capacityRun) awaitCompression() error {
	for lowest, stalled := int64(math.MaxInt64), 0; r.compression && stalled < 20; stalled++ {
		m, err := r.info("memory")
		const keyCharge = 20 + 32 // used_memory_dataset includes a key's name and overhead
		compressed := m["cached_compression_original_bytes"] - m["cached_compression_saved_bytes"] + m["cached_compression_values"]*keyCharge
		pending := m["used_memory_dataset"] - compressed - m["cached_compression_hot_bytes"]
		filling := m["used_memory"] < m["maxmemory"]*3/4
		if err != nil || filling || pending < r.budget/50 {
			return err
		}
		if pending < lowest {
			lowest, stalled = pending, 0
		}
		time.Sleep(100 * time.Millisecond)
	}
	return nil
}

// info adds up the integer fields of an INFO section over the servers that accept writes.
func (r *capacityRun) info(section string) (map[string]int64, error) {
	sums := map[string]int64{}
	for _, c := range r.client.conns {
		fields, err := c.Info(section)
		if err != nil {
			return nil, err
		}
		for name, text := range fields {
			if n, err := strconv.ParseInt(text, 10, 64); err == nil {
				sums[name] += n
			}
		}
	}
	return sums, nil
}
