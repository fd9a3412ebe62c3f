package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The failover run is divided into intervals of equal length. Events happen at the start of an interval.
const (
	intervals       = 60
	warmInterval    = 20
	killInterval    = 30
	restartInterval = 31
	settledInterval = 45
)

// failoverResult is the hit ratio over time of deployments that receive the same requests.
type failoverResult struct {
	Seconds      []float64   // the end of each interval
	Requests     int         // GETs per deployment
	Series       []hitSeries // one node, three nodes, then Redis with each policy
	LongestBatch float64     // seconds, on the cluster
	Rejoined     bool        // the killed node led partitions again
}

type hitSeries struct {
	cacheResult
	Intervals []float64 // hit ratio in percent
}

// gaps returns the points of hit ratio by which the cluster is below the single node in each interval.
func (f *failoverResult) gaps() (gaps []float64) {
	for i, single := range f.Series[0].Intervals {
		gaps = append(gaps, single-f.Series[1].Intervals[i])
	}
	return gaps
}

func (f *failoverResult) violations() (missed []string) {
	var results []cacheResult
	for _, s := range f.Series {
		results = append(results, s.cacheResult)
	}
	for _, r := range results {
		missed = append(missed, r.violations(results)...)
	}
	check := func(when string, gap, limit float64) {
		if gap > limit {
			missed = append(missed, fmt.Sprintf("%s, the cluster's hit ratio is %.2f points below one node, limit %g", when, gap, limit))
		}
	}
	gaps := f.gaps()
	check("before the kill", mean(gaps[warmInterval:killInterval]), maxSteadyGap)
	check("in the worst interval after the kill", slices.Max(gaps[killInterval:]), maxFailoverGap)
	check("in the last quarter", mean(gaps[settledInterval:]), maxSteadyGap)
	if !f.Rejoined {
		missed = append(missed, "the restarted node did not lead any partition by the end of the run")
	}
	return missed
}

// failoverRun replays one workload against several deployments in lockstep.
type failoverRun struct {
	deployments []*deployment // in the order of result.Series
	cluster     *deployment
	rate        int
	start       time.Time
	result      failoverResult
}

// failover measures the hit ratio over time, and kills and restarts a cluster node in the middle.
func (b *bench) failover() error {
	if b.full.duration <= 0 || b.full.rate <= 0 {
		return errors.New("-duration and -rate must be positive")
	}
	name, _, _ := strings.Cut(b.full.workloads, ",")
	w, err := loadWorkload(name, b.traces, b.full.maxmemory())
	if err != nil {
		return err
	}
	policy, _, _ := strings.Cut(b.full.policies, ",")
	setups := []cacheSetup{{Server: singleNode, Policy: policy}, {Server: threeNodes, Policy: policy}}
	for policy := range strings.SplitSeq(b.full.redisPolicies, ",") {
		setups = append(setups, cacheSetup{Server: currentRedis, Policy: policy})
	}
	run := failoverRun{rate: b.full.rate}
	for _, s := range setups {
		d, err := b.deploy(w, s.Server, s.Policy)
		if err != nil {
			return err
		}
		defer d.close()
		run.deployments = append(run.deployments, d)
	}
	run.cluster = run.deployments[1]
	if err := run.replay(b.full.duration); err != nil {
		return err
	}
	b.report.Failover = &run.result
	b.violations = append(b.violations, run.result.violations()...)
	return nil
}

// replay runs for the given duration. If a deployment cannot keep up, the rate drops for all of them.
func (f *failoverRun) replay(duration time.Duration) error {
	f.start, f.result.Series = time.Now(), make([]hitSeries, len(f.deployments))
	for interval := range intervals {
		if err := f.beginInterval(interval); err != nil {
			return f.cluster.withLogs(err)
		}
		end := f.start.Add(duration * time.Duration(interval+1) / intervals)
		for i := 0; i == 0 || time.Now().Before(end); i++ {
			if err := f.batch(interval == killInterval && i == 0); err != nil {
				return err
			}
		}
		f.endInterval()
	}
	for i, d := range f.deployments {
		if err := d.collect(); err != nil {
			return d.withLogs(err)
		}
		series := &f.result.Series[i]
		series.cacheResult = d.result
		series.HitPercent = mean(series.Intervals[warmInterval:])
	}
	return nil
}

// beginInterval handles the events of an interval. Clients avoid the third node from its kill
// until it leads partitions again, so every error that they see comes from a healthy node.
func (f *failoverRun) beginInterval(interval int) error {
	nodes := f.cluster.servers.nodes
	switch {
	case interval == warmInterval:
		for _, d := range f.deployments {
			d.endWarmUp()
		}
	case interval == killInterval:
		if err := f.cluster.collect(); err != nil { // the node's peak RSS is lost with its process
			return err
		}
		say("killing %s; peak RSS of the cluster so far %.1f MiB", nodes[2].Addr, f.cluster.result.PeakRSSMiB)
		return f.cluster.client.connect(nodes[:2])
	case interval == restartInterval:
		say("restarting %s", nodes[2].Addr)
		node := f.cluster.servers.cluster.Node(2)
		err := node.Start()
		nodes[2] = node.Process()
		return err
	case interval > restartInterval && !f.result.Rejoined:
		if leads, err := leaders(f.cluster.servers); err == nil && leads[nodes[2].Addr] != nil {
			say("%s has rejoined", nodes[2].Addr)
			f.result.Rejoined = true
			return f.cluster.client.connect(nodes)
		}
	}
	return nil
}

// batch runs one batch on every deployment and waits until the next is due. If kill is set, it
// kills the cluster's third node while the SETs are in flight.
func (f *failoverRun) batch(kill bool) error {
	for _, d := range f.deployments {
		start := time.Now()
		if err := d.client.beginBatch(); err != nil {
			return d.withLogs(err)
		}
		if kill && d == f.cluster {
			d.servers.cluster.Node(2).Kill()
		}
		if err := d.client.finishBatch(); err != nil {
			return d.withLogs(err)
		}
		if d == f.cluster {
			f.result.LongestBatch = max(f.result.LongestBatch, time.Since(start).Seconds())
		}
	}
	f.result.Requests += batchSize
	time.Sleep(time.Until(f.start.Add(time.Duration(f.result.Requests) * time.Second / time.Duration(f.rate))))
	return nil
}

func (f *failoverRun) endInterval() {
	elapsed := time.Since(f.start).Seconds()
	f.result.Seconds = append(f.result.Seconds, elapsed)
	var progress []string
	for i, d := range f.deployments {
		percent := d.client.takeHitPercent()
		f.result.Series[i].Intervals = append(f.result.Series[i].Intervals, percent)
		progress = append(progress, fmt.Sprintf("%s %s %.1f %%", d.result.Label, d.result.Policy, percent))
	}
	say("%5.0f s, %d GETs: %s; %d cluster errors %s", elapsed, f.result.Requests, strings.Join(progress, ", "), f.cluster.client.errors, f.cluster.client.firstError)
}
