//go:build unix

// Command clientbench measures the client's CPU time for the calls of the Go SDK, and for the libraries that Go programs
// use otherwise. It is a module of its own, so that those libraries are no dependencies of the project.
//
// The chapter sdk of tests/bench runs it. It prints one JSON object per call and shape, and flushes both servers.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// shape is the size of the values and the number of goroutines that make calls.
type shape struct {
	name           string
	bytes, callers int
}

var shapes = []shape{{"100 B, 1 caller", 100, 1}, {"100 B, 32 callers", 100, 32}, {"10 KB, 32 callers", 10_000, 32}}

// call makes the nth call of a side. No two calls have the same n.
type call func(n int) error

// result has the microseconds per call of each round: first the SDK's, and then the peer's.
type result struct {
	What, Peer, Shape string
	Rounds            [2][]float64
}

func main() {
	cached := flag.String("cached", "", "`address` of the server for the SDK")
	redis := flag.String("redis", "", "`address` of the server for the other libraries")
	rounds := flag.Int("rounds", 5, "`number` of interleaved rounds")
	length := flag.Duration("run", 100*time.Millisecond, "`duration` of a round for each side")
	rows := flag.String("rows", "", "`regexp` that selects the calls")
	flag.Parse()

	selected := regexp.MustCompile(*rows)
	for _, w := range workloads {
		for _, s := range shapes {
			if !selected.MatchString(w.name) || !w.hasValue && s.bytes != shapes[0].bytes {
				continue
			}
			r, err := compare(w, s, *cached, *redis, *rounds, *length)
			if err == nil {
				err = json.NewEncoder(os.Stdout).Encode(r)
			}
			if err != nil {
				log.Fatalf("%s, %s: %v", w.name, s.name, err)
			}
		}
	}
}

func compare(w workload, s shape, cached, redis string, rounds int, length time.Duration) (r result, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	c, err := connect(ctx, cached, redis, strings.Repeat("v", s.bytes))
	if err != nil {
		return r, err
	}
	defer c.close()
	ours, theirs, err := w.prepare(c)
	if err != nil {
		return r, err
	}

	r = result{What: w.name, Peer: w.peer, Shape: s.name}
	var counts [2]atomic.Int64
	for round := range rounds + 1 { // the first only warms up
		for turn := range 2 {
			side := (round + turn) % 2
			usec, err := measure([]call{ours, theirs}[side], &counts[side], s.callers, length)
			if err != nil {
				return r, err
			}
			if round > 0 {
				r.Rounds[side] = append(r.Rounds[side], usec)
			}
		}
	}
	return r, nil
}

// measure returns the CPU time of this process per call, in microseconds. count numbers the calls across rounds.
func measure(f call, count *atomic.Int64, callers int, length time.Duration) (float64, error) {
	const chunk = 1 << 20 // of numbers for one goroutine, so that the callers share no counter
	runtime.GC()
	var stop atomic.Bool
	var made atomic.Int64
	var group sync.WaitGroup
	errs, before := make([]error, callers), cpuTime()
	time.AfterFunc(length, func() { stop.Store(true) })
	for i := range callers {
		group.Go(func() {
			first, n := int(count.Add(chunk)), 0
			for ; errs[i] == nil && n < chunk && (n == 0 || !stop.Load()); n++ {
				if err := f(first + n); err != nil {
					errs[i] = err
				}
			}
			made.Add(int64(n))
		})
	}
	group.Wait()
	return float64((cpuTime() - before).Microseconds()) / float64(made.Load()), errors.Join(errs...)
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(fmt.Errorf("getrusage: %w", err))
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
