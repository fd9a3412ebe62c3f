package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

const (
	jobsChapter    = "jobs"
	jobConcurrency = 50
	jobRun         = 1500 * time.Millisecond
	fewestJobs     = 200
)

// jobQueue is a program that adds and completes jobs, and then prints the jobs per second.
type jobQueue struct {
	name string
	argv []string // relative to the module's root
}

var (
	bullMQ  = jobQueue{"BullMQ", []string{"node", "tests/bench/testdata/bullmq.cjs"}}
	sidekiq = jobQueue{"Sidekiq", []string{"sidekiq", "-e", "production", "-r", "./tests/bench/testdata/sidekiq_jobs.rb"}}
)

// jobs compares real job queues on three-node clusters with the same queues on a standalone baseline.
func (b *bench) jobs() error {
	var servers lineup
	defer servers.close()
	if err := b.addShapes(&servers, []clusterShape{onePartition, sixteenPartitions}, libraryDelay); err != nil {
		return err
	}
	if err := servers.addStandalone(each(b.rivals, func(r rival) peer.Spec { return r.spec() })); err != nil {
		return err
	}
	for _, q := range []jobQueue{bullMQ, sidekiq} {
		b.measureRow(jobsChapter, q.name, func() error { return b.compareJobs(q, servers) })
	}
	return nil
}

// compareJobs sizes each run by the rate of the previous one. It discards two rounds, in which leaders may move.
func (b *bench) compareJobs(q jobQueue, servers lineup) error {
	rates := map[*endpoint]float64{}
	measure := func(p *endpoint) (outcome, error) {
		o, err := q.run(p.addrs[0], max(fewestJobs, int(rates[p]*jobRun.Seconds())))
		rates[p] = o.rps
		return o, err
	}
	if _, err := inTurns(2, servers, measure); err != nil {
		return fmt.Errorf("warm-up: %w", err)
	}
	return b.compareShapes(jobsChapter, q.name, servers, measure)
}

func (q jobQueue) run(addr string, jobs int) (o outcome, err error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return o, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var stderr strings.Builder
	cmd := suite.EndWithParent(exec.CommandContext(ctx, q.argv[0], q.argv[1:]...))
	cmd.Stderr = &stderr
	cmd.Env = append(os.Environ(), "NODE_PATH="+filepath.Join(cache, "cached-peers", "npm", "node_modules"),
		"REDIS="+addr, fmt.Sprint("JOBS=", jobs), fmt.Sprint("CONCURRENCY=", jobConcurrency))
	out, err := cmd.Output()
	if err != nil {
		return o, fmt.Errorf("run %s, which `make peers` installs: %w\n%s", q.name, err, &stderr)
	}
	o.rps, err = strconv.ParseFloat(string(out), 64)
	return o, err
}
