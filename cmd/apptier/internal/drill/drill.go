// Package drill makes things happen to a running Darkroom, and holds the bounds that
// its pages promise. A drill starts a stack of its own, does what its chapter is
// about, prints what it measured, and fails when a bound is broken. A chapter is one
// file and one row of All.
package drill

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/autoscale"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// Drill is one chapter.
type Drill struct {
	Name, Does string
	nodes      bool // it needs nodes to kill: the embedded cluster
	stack      stack.Options
	limit      time.Duration // for all of it
	run        func(*run) error
}

// All are the drills, in the order in which they are read.
func All() []Drill {
	const near, far = 2 * time.Millisecond, 60 * time.Millisecond
	twoWorkers := autoscale.Limits{Min: 2, Max: 2, DownAfter: time.Minute} // for drills that stop the workers themselves
	return []Drill{
		{"scale", "Grow the site through all stages, and measure the effect of each stage", true,
			stack.Options{Stage: 1, DBDelay: near}, 4 * time.Minute, scale},
		{"readthrough", "Measure the hit ratio and the reduction in database reads under Zipf-distributed load", false,
			stack.Options{Photos: 1000, DBDelay: near}, 2 * time.Minute, readthrough},
		{"stampede", "Send 1,000 concurrent requests for an uncached photo; expect one query", false,
			stack.Options{DBDelay: far, CacheWait: 15 * time.Second}, // the cache is there: however busy the machine, it is waited for
			2 * time.Minute, stampede},
		{"update", "Update profiles while they are being read, then crash a web server; measure staleness", false,
			stack.Options{DBDelay: near}, time.Minute, update},
		{"kill-node", "Kill cache nodes under load; expect no failed pages", true,
			stack.Options{DBDelay: near}, 2 * time.Minute, killNode},
		{"kill-first-node", "Grow from one server to three cache nodes, then kill the first node; expect hits while it is down", true,
			stack.Options{Stage: 1, DBDelay: near}, 2 * time.Minute, killFirstNode},
		{"all-cache-down", "Kill the whole cache; expect working pages and limited database load", true,
			stack.Options{DBDelay: near}, 2 * time.Minute, allCacheDown},
		{"freeze-cache", "Freeze the whole cache under pages and jobs; expect working pages and no lost jobs", true,
			stack.Options{Stage: 5, DBDelay: near, Workers: twoWorkers}, 2 * time.Minute, freezeCache},
		{"restart-cache", "Overfill the cache, then kill and restart all its nodes; expect no lost sessions or jobs", true,
			stack.Options{DBDelay: near}, 2 * time.Minute, restartCache},
		{"grow-cache", "Grow the cache from three nodes to six under pages and jobs; expect no failed pages or lost jobs", true,
			stack.Options{Stage: 5, DBDelay: near}, 3 * time.Minute, growCache},
		{"sessions", "Restart web servers and cache nodes one by one; expect no lost sessions", false,
			stack.Options{DBDelay: near}, 3 * time.Minute, sessions},
		{"stock", "Let 200 buyers compete for 50 licences; expect exactly 50 orders", false,
			stack.Options{DBDelay: near}, time.Minute, stock},
		{"database", "Kill the database primary under load; expect no failed pages or lost orders", false,
			stack.Options{DB: stack.OwnPostgres}, 2 * time.Minute, failover},
		{"region", "Kill one of two regions; expect its visitors to move to the remaining region", true,
			stack.Options{Stage: stack.StageRegions, DB: stack.OwnIfInstalled(), DBDelay: near}, 2 * time.Minute, region},
		{"geodns", "Resolve the site through gdnsd, then kill a region; expect the nearest region that is alive", true,
			stack.Options{Stage: stack.StageRegions, GeoDNS: true, DBDelay: near}, 2 * time.Minute, geoDNS},
		{"queue", "Kill workers and the job queue's cache node during 200 uploads; expect 200 photos", false,
			stack.Options{Stage: 5, DBDelay: near, Workers: twoWorkers}, 3 * time.Minute, queue},
		{"workers", "Send a burst of uploads; expect the workers to be added and removed once, and to finish their jobs", false,
			stack.Options{Stage: 5, DBDelay: near, Workers: autoscale.Limits{Min: 1, Max: 4, DownAfter: 3 * time.Second}}, 3 * time.Minute, scaleWorkers},
		{"logs", "Search the logs of all processes on /ops; expect to follow an upload, with limited storage and time", false,
			stack.Options{Stage: 5, DBDelay: near}, 2 * time.Minute, searchLogs},
		{"cdn", "Purge and replace images, then kill the CDN servers; expect few origin fetches and no stale or failed images", false,
			stack.Options{Stage: stack.StageCDN, DBDelay: near, CacheWait: 15 * time.Second}, // waits for the cache, as stampede does
			3 * time.Minute, cdn},
		{"shards", "Shard the database under load, add a shard and take one offline; expect no lost or duplicate orders", false,
			stack.Options{Stage: stack.StageCDN, CacheWait: 15 * time.Second}, 3 * time.Minute, shards},
		{"security", "Check that the cache requires authentication and does not reveal users' names", true,
			stack.Options{Stage: 2}, time.Minute, security},
	}
}

// Find returns the drill of a name.
func Find(name string) (Drill, bool) {
	for _, d := range All() {
		if d.Name == name {
			return d, true
		}
	}
	return Drill{}, false
}

// Options says how a drill is run.
type Options struct {
	Cache string // URL of a cache to use instead of an embedded cluster
	DB    string // stack.Options.DB, for drills that do not need one of their own
	Short bool   // a tenth of the load: the bounds are the same
	Open  bool   // the embedded cluster lets everybody in, and nothing is encrypted: to compare
	Dir   string // keeps the database and the logs of all processes, below a name each; "": nothing is kept
	Out   io.Writer
}

// Errors of drills.
var (
	// ErrBound: a bound was broken; what was measured has been printed.
	ErrBound = errors.New("at least one check failed; see the lines marked [FAIL]")
	// ErrNeedsNodes: the drill kills nodes, and a cache from outside has none.
	ErrNeedsNodes = errors.New("cannot use an external cache; omit --cache so that the drill starts its own nodes")
)

// Run starts a stack, runs the drill on it, and closes it.
func (d Drill) Run(ctx context.Context, o Options) error {
	if d.nodes && o.Cache != "" {
		return fmt.Errorf("%s drill: %w", d.Name, ErrNeedsNodes)
	}
	ctx, cancel := context.WithTimeout(ctx, d.limit)
	defer cancel()
	so := d.stack
	if so.DB == "" {
		so.DB = o.DB
	}
	so.Cache, so.Faults, so.Open = o.Cache, true, o.Open
	if o.Dir != "" {
		so.Dir = filepath.Join(o.Dir, d.Name)
	}
	so.Space = "drill-" + rand.Text()[:8] + ":" // another drill's keys may still be in a cache from outside
	fmt.Fprintf(o.Out, "%s: %s\n", d.Name, d.Does)
	began := time.Now()
	s, err := stack.Up(ctx, so)
	if err != nil {
		return err
	}
	defer s.Close()
	r := newRun(ctx, s, o)
	defer r.close()
	go r.busy.watch(ctx)
	r.note("startup time", time.Since(began).Round(time.Millisecond))
	err = d.on(r)
	if err != nil && o.Dir != "" {
		s.Dump() // what was everybody doing?
	}
	return err
}

// on runs the drill on a stack that is up.
func (d Drill) on(r *run) error {
	began := time.Now()
	err := d.run(r)
	r.note("took", time.Since(began).Round(time.Millisecond))
	if err == nil && r.broken {
		err = ErrBound
	}
	if errors.Is(err, context.DeadlineExceeded) && r.busy.err() != nil {
		err = r.busy.err()
	}
	if err != nil {
		return fmt.Errorf("%s drill: %w", d.Name, err)
	}
	return nil
}
