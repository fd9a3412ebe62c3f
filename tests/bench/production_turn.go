package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

// turn is the result of one run of the application on a setup.
type turn struct {
	seconds           float64
	requests, written float64 // written counts the bytes of values
	jobs              []time.Duration
	cpu               []float64  // seconds, by server
	disk              diskWrites // mean of the disks
	space, ram        float64    // peaks in bytes: of the fullest disk, and of all servers together
	pages, sessions   float64    // at the end
}

// takeTurn runs the application for d. It also accounts for the background work that the run has started.
func (s *setup) takeTurn(d time.Duration) (t turn, err error) {
	if err := s.findMaster(); err != nil {
		return t, err
	}
	var app application
	defer app.close()
	if err := app.connect(s); err != nil {
		return t, err
	}
	before, err := s.cpuSeconds()
	if err != nil {
		return t, err
	}

	run, finished := &appRun{newPages: s.newPages}, make(chan struct{})
	var runErr error
	go func() {
		defer close(finished)
		runErr = app.run(run, d)
	}()
	writes, err := s.watch(&t, finished)
	<-finished
	if err := errors.Join(runErr, err); err != nil {
		return t, err
	}

	t.seconds, t.requests, t.written, t.jobs = d.Seconds(), float64(run.requests), float64(run.written), run.jobs
	t.disk = diskWrites{writes.bytes - s.counted.bytes, writes.requests - s.counted.requests}
	s.newPages, s.counted = run.newPages, writes
	t.cpu, err = s.cpuSeconds()
	if err != nil {
		return t, err
	}
	for i := range t.cpu {
		t.cpu[i] -= before[i]
	}
	return t, s.countKeys(&t)
}

// watch records the peaks of disk space and RAM until finished is closed and no snapshot or AOF rewrite is running.
// It returns the mean writes of the disks since they were created.
func (s *setup) watch(t *turn, finished <-chan struct{}) (diskWrites, error) {
	const (
		interval   = 200 * time.Millisecond
		quietBytes = 100_000 // per interval
		quietFor   = 3       // intervals
		patience   = 150     // intervals
	)
	var last diskWrites
	for quiet, waited := 0, 0; quiet < quietFor; time.Sleep(interval) {
		writes, space, diskErr := s.diskUse()
		ram, forked, ramErr := s.memoryUse()
		if err := errors.Join(diskErr, ramErr); err != nil {
			return last, err
		}
		t.space, t.ram = max(t.space, space), max(t.ram, ram)

		select {
		case <-finished:
			quiet++
			waited++
		default:
		}
		if forked || writes.bytes-last.bytes > quietBytes {
			quiet = 0
		}
		if waited > patience {
			return last, fmt.Errorf("the servers are still writing %s after the last request", patience*interval)
		}
		last = writes
	}
	return last, nil
}

// diskUse returns the mean writes of the disks, and the bytes in use on the fullest one.
func (s *setup) diskUse() (writes diskWrites, space float64, err error) {
	for _, d := range s.disks {
		w, writesErr := d.writes()
		used, usedErr := d.used()
		if err := errors.Join(writesErr, usedErr); err != nil {
			return writes, 0, err
		}
		writes.bytes += w.bytes / float64(len(s.disks))
		writes.requests += w.requests / float64(len(s.disks))
		space = max(space, used)
	}
	return writes, space, nil
}

// memoryUse returns the RSS of all servers plus the private memory of their forked children, and whether there are any.
func (s *setup) memoryUse() (bytes float64, forked bool, err error) {
	for _, p := range s.nodes {
		rss, err := p.RSS()
		if err != nil {
			return 0, false, fmt.Errorf("%w\n%s", err, p.Log())
		}
		bytes += float64(rss)

		for _, child := range childrenOf(p) {
			var kib float64
			_, _ = fmt.Sscan(firstLine("/proc/"+child+"/smaps_rollup", "Private_Dirty"), &kib) // 0 if it has just exited
			bytes, forked = bytes+kib*1024, true
		}
	}
	return bytes, forked, nil
}

func childrenOf(p *peer.Process) []string {
	pids, _ := os.ReadFile(fmt.Sprintf("/proc/%[1]d/task/%[1]d/children", p.Pid())) // RSS reports a server that has exited
	return strings.Fields(string(pids))
}

// cpuSeconds returns the CPU time of each server. Unlike target.cpu, it includes the children that rewrite an AOF.
func (s *setup) cpuSeconds() (seconds []float64, err error) {
	const firstTime, ticksPerSecond = 13, 100
	for _, p := range s.nodes {
		stat, err := numbersIn(fmt.Sprintf("/proc/%d/stat", p.Pid()), firstTime+4)
		if err != nil {
			return nil, err
		}
		ticks := stat[firstTime:] // user and system time, of the process and of its children
		seconds = append(seconds, (ticks[0]+ticks[1]+ticks[2]+ticks[3])/ticksPerSecond)
	}
	return seconds, nil
}

// countKeys records the pages and sessions. It fails if no page was evicted.
func (s *setup) countKeys(t *turn) error {
	count := func(addr, db string, command ...string) (float64, error) {
		reply, err := s.ask(addr, db, command...)
		n, _ := reply.(int64)
		return float64(n), err
	}
	pages, pagesErr := count(s.cache, pagesDB, "DBSIZE")
	others, othersErr := count(s.store, storeDB, "DBSIZE")
	queues, queuesErr := count(s.store, storeDB, "EXISTS", jobQueueKey)
	t.pages, t.sessions = pages, others-queues

	if int(pages) >= hotPages+s.newPages {
		return errors.New("no page was evicted, so memory is not full")
	}
	return errors.Join(pagesErr, othersErr, queuesErr)
}
