package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

const steadyChapter = "steady"

// The warm-up and the measurement are given in turnovers of an ideal FIFO cache. Better policies
// miss less and therefore turn over more slowly, so the warm-up is longer than minTurnovers.
const (
	warmUpTurnovers   = 13
	measuredTurnovers = 3
)

// steady measures the hit ratio of full caches.
func (b *bench) steady() error {
	for name := range strings.SplitSeq(b.full.workloads, ",") {
		w, err := loadWorkload(name, b.traces, b.full.maxmemory())
		if err != nil {
			return err
		}
		if err := b.steadyWorkload(w); err != nil {
			return err
		}
	}
	for _, r := range b.report.Steady {
		b.violations = append(b.violations, r.violations(b.report.Steady)...)
	}
	return nil
}

func (b *bench) steadyWorkload(w workload) error {
	warmUp := w.requestsForTurnovers(b.full.maxmemory(), warmUpTurnovers)
	measured := w.requestsForTurnovers(b.full.maxmemory(), warmUpTurnovers+measuredTurnovers) - warmUp
	say("%s: %d GETs of warm-up, %d measured", w.name, warmUp, measured)
	for server := range strings.SplitSeq(b.full.servers, ",") {
		policies := b.full.policies
		if server == currentRedis {
			policies = b.full.redisPolicies
		}
		for group := range slices.Chunk(strings.Split(policies, ","), max(1, b.full.parallel)) {
			results, errs := make([]cacheResult, len(group)), make([]error, len(group))
			var running sync.WaitGroup
			for i, policy := range group {
				running.Go(func() { results[i], errs[i] = b.steadyResult(w, server, policy, warmUp, measured) })
			}
			running.Wait()
			b.report.Steady = append(b.report.Steady, results...)
			if err := errors.Join(errs...); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *bench) steadyResult(w workload, server, policy string, warmUp, measured int) (cacheResult, error) {
	start := time.Now()
	d, err := b.deploy(w, server, policy)
	if err != nil {
		return cacheResult{}, err
	}
	defer d.close()
	if err := d.measureSteadyState(warmUp, measured); err != nil {
		return cacheResult{}, d.withLogs(err)
	}
	r := d.result
	cpu, _, err := d.servers.cpuSince(nil)
	say("%-44s %.2f %% hits after %.1f turnovers, data %.1f MiB, peak RSS %.1f MiB, %d errors (%.0f s, server CPU %.0f s)",
		r.name(), r.HitPercent, r.Turnovers, r.DataMiB, r.PeakRSSMiB, r.Errors, time.Since(start).Seconds(), cpu.Seconds())
	return r, err
}

func (d *deployment) measureSteadyState(warmUp, measured int) error {
	if err := d.client.replay(warmUp); err != nil {
		return err
	}
	d.endWarmUp()
	d.client.takeHitPercent()
	if err := d.client.replay(measured); err != nil {
		return err
	}
	d.result.HitPercent = d.client.takeHitPercent()
	return d.collect()
}

// steadyTable renders the hit ratios and the peak RSS.
func steadyTable(results []cacheResult) string {
	t := table{corner: "Workload, deployment and policy"}
	for _, r := range results {
		t.set(r.name(), "Hit ratio, %", fmt.Sprintf("%.1f", r.HitPercent))
		t.set(r.name(), "Peak RSS per node, MiB", fmt.Sprintf("%.0f", r.PeakRSSMiB))
	}
	return t.markdown()
}
