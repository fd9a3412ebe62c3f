package main

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

// The deployments that the steady chapter compares.
const (
	singleNode   = "single"
	threeNodes   = "cluster"
	currentRedis = "redis"
)

// The limits that a full cache must meet.
const (
	minTurnovers    = 10
	maxSteadyGap    = 1.5 // points of hit ratio that a cluster may be below a single node
	rssAllowanceMiB = 24  // above maxmemory
)

const defaultPolicy = "adaptive"

// fullCacheOptions holds the flags of the steady chapter.
type fullCacheOptions struct {
	maxmemoryMiB                                int
	workloads, servers, policies, redisPolicies string
	parallel                                    int
}

func (o *fullCacheOptions) registerFlags() {
	o.maxmemoryMiB = 128
	flag.Func("maxmemory", "steady: memory `limit` per node (default 128mb)", func(s string) (err error) {
		digits, ok := strings.CutSuffix(s, "mb")
		if o.maxmemoryMiB, err = strconv.Atoi(digits); err != nil || !ok || o.maxmemoryMiB < 1 {
			return errors.New("expected a size such as 256mb")
		}
		return nil
	})
	flag.StringVar(&o.workloads, "workloads", "oltp,zipf", "steady: comma-separated trace `names`, or zipf")
	flag.StringVar(&o.servers, "servers", "single,cluster,redis", "steady: `deployments` to measure")
	flag.StringVar(&o.policies, "policies", defaultPolicy, "steady: cached's allkeys `policies`")
	flag.StringVar(&o.redisPolicies, "redis-policies", "lru,lfu", "steady: Redis's allkeys `policies`")
	flag.IntVar(&o.parallel, "parallel", 2, "steady, capacity: `number` of deployments to measure at the same time")
}

func (o *fullCacheOptions) maxmemory() int64 { return int64(o.maxmemoryMiB) << 20 }

// cacheSetup identifies a measurement of a full cache.
type cacheSetup struct {
	Workload     string
	MaxmemoryMiB int
	Server       string // singleNode, threeNodes or currentRedis
	Policy       string // without "allkeys-"
}

// cacheResult is the outcome of a replay against one deployment.
type cacheResult struct {
	cacheSetup
	Label      string // the deployment's name in tables
	HitPercent float64
	Turnovers  float64 // bytes written before the measurement, divided by maxmemory
	DataMiB    float64 // used_memory_dataset at the end, on the node with the least
	PeakRSSMiB float64 // on the node with the most
	Errors     int
	FirstError string `json:",omitempty"`
}

func (r cacheResult) name() string {
	return fmt.Sprintf("%s at %dmb, %s, %s", r.Workload, r.MaxmemoryMiB, r.Label, r.Policy)
}

// violations lists the limits that r misses, on its own and compared with the other results.
func (r cacheResult) violations(others []cacheResult) (missed []string) {
	check := func(failed bool, format string, args ...any) {
		if failed {
			missed = append(missed, r.name()+": "+fmt.Sprintf(format, args...))
		}
	}
	check(r.Turnovers < minTurnovers, "measured after %.1f turnovers, need %d", r.Turnovers, minTurnovers)
	check(r.Errors > 0, "%d error replies, first: %s", r.Errors, r.FirstError)
	if r.Server == currentRedis {
		return missed
	}
	rssLimit := float64(r.MaxmemoryMiB + rssAllowanceMiB)
	check(r.PeakRSSMiB > rssLimit, "peak RSS of %.1f MiB exceeds %.0f MiB", r.PeakRSSMiB, rssLimit)
	for _, o := range others {
		if o.Workload != r.Workload || o.MaxmemoryMiB != r.MaxmemoryMiB {
			continue
		}
		gap := o.HitPercent - r.HitPercent
		if r.Server == threeNodes && o.Server == singleNode && o.Policy == r.Policy {
			check(gap > maxSteadyGap, "hit ratio is %.2f points below one node, limit %g", gap, maxSteadyGap)
			check(r.MaxmemoryMiB >= 256 && r.DataMiB < 0.92*o.DataMiB, "holds %.1f MiB, less than 92 %% of one node's %.1f MiB", r.DataMiB, o.DataMiB)
		}
		if r.Policy == defaultPolicy && o.Server == currentRedis {
			check(gap >= 0, "hit ratio is %.2f points below %s, %s", gap, o.Label, o.Policy)
		}
	}
	return missed
}

// deployment is a running cache and the client that replays a workload against it.
type deployment struct {
	servers target
	client  lookaside
	result  cacheResult
}

func (b *bench) deploy(w workload, server, policy string) (d *deployment, err error) {
	d = &deployment{client: lookaside{next: w.start()}}
	d.result.cacheSetup = cacheSetup{w.name, b.full.maxmemoryMiB, server, policy}
	settings := []string{"--maxmemory", fmt.Sprint(b.full.maxmemory()), "--maxmemory-policy", "allkeys-" + policy}
	switch server {
	case singleNode:
		d.result.Label = oneNodeName
		d.servers, err = startStandalone(peer.Cached(b.cached, settings...))
	case threeNodes:
		d.result.Label = onePartition.name
		d.servers, err = b.startShape(onePartition, 0, settings...)
	case currentRedis:
		var bin string
		if bin, d.result.Label, err = findCurrent("Redis"); err == nil {
			d.servers, err = startStandalone(peer.Redis(bin, settings...))
		}
	default:
		err = fmt.Errorf("unknown deployment %q; use single, cluster or redis", server)
	}
	if err != nil {
		return nil, err
	}
	if err := d.client.connect(d.servers.nodes); err != nil {
		d.close()
		return nil, err
	}
	return d, nil
}

func startStandalone(s peer.Spec) (target, error) {
	p, err := peer.Start(s)
	if err != nil {
		return target{}, err
	}
	return target{nodes: []*peer.Process{p}, close: p.Kill}, nil
}

// findCurrent returns the binary of a current release of "Redis" or "Valkey", and its name with the version.
func findCurrent(product string) (bin, label string, err error) {
	installed := suite.FindNewerServers()
	for _, release := range slices.Backward(slices.Sorted(maps.Keys(installed))) {
		if version, ok := strings.CutPrefix(release, product); ok {
			return installed[release], product + " " + version, nil
		}
	}
	return "", "", fmt.Errorf("no current release of %s is installed; run `make peers`", product)
}

func (d *deployment) close() {
	d.client.close()
	d.servers.close()
}

// endWarmUp records how often the cache has turned over so far.
func (d *deployment) endWarmUp() {
	d.result.Turnovers = mebibytes(d.client.written) / float64(d.result.MaxmemoryMiB)
}

// collect updates the result's error count and memory statistics.
func (d *deployment) collect() error {
	d.result.Errors, d.result.FirstError = d.client.errors, d.client.firstError
	for _, node := range d.servers.nodes {
		rss, err := node.PeakRSS()
		if err != nil {
			return err
		}
		d.result.PeakRSSMiB = max(d.result.PeakRSSMiB, mebibytes(rss))
	}
	var data []int64
	for _, c := range d.client.conns {
		info, err := c.Info("memory")
		if err != nil {
			return err
		}
		n, err := strconv.ParseInt(info["used_memory_dataset"], 10, 64)
		if err != nil {
			return fmt.Errorf("used_memory_dataset: %w", err)
		}
		data = append(data, n)
	}
	d.result.DataMiB = mebibytes(slices.Min(data))
	return nil
}

// withLogs adds the deployment's name and its servers' logs to an error.
func (d *deployment) withLogs(err error) error {
	var logs strings.Builder
	for _, node := range d.servers.nodes {
		fmt.Fprintf(&logs, "\nlog of %s:\n%s", node.Addr, node.Log())
	}
	return fmt.Errorf("%s: %w%s", d.result.name(), err, logs.String())
}

func mebibytes(n int64) float64 { return float64(n) / (1 << 20) }
