package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/internal/loadgen"
	"github.com/cachedserver/cached/internal/test/peer"
)

// The data of the web application.
const (
	storeDB, pagesDB = "0", cacheDB

	hotPages     = 4000
	newPageShare = 0.15 // of the page reads
	meanPageSize = 12_500
	sessionCount = 20_000
	sessionSize  = 400
	jobSize      = 300
	jobWorkers   = 12
	jobQueueKey  = "queue:default"
)

// randomBytes is the source of all values, which are therefore incompressible.
var randomBytes = sync.OnceValue(func() string {
	b := make([]byte, 8<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // it never fails
	return string(b)
})

func randomValue(size int) string { return randomBytes()[rand.IntN(7<<20):][:size] }

// pageSize returns 1 to 50 KB, distributed evenly on a logarithmic scale.
func pageSize(page int) int {
	hash := uint64(page+1) * 0x9E3779B97F4A7C15
	return int(1000 * math.Pow(50, float64(hash>>40)/(1<<24)))
}

func pageKey(page int) string       { return "cache:page:" + strconv.Itoa(page) }
func sessionKey(session int) string { return "session:" + strconv.Itoa(session) }

func setForADay(key string, size int) []string {
	return []string{"SET", key, randomValue(size), "EX", "86400"}
}

// appPart is a part of the application that has its own connections and its own rate.
type appPart int

const (
	pagePart appPart = iota
	sessionPart
	jobPart
)

var appParts = [...]struct {
	conns int
	rate  float64 // operations per second
}{pagePart: {48, 4000}, sessionPart: {24, 600}, jobPart: {12, 150}}

// appRun collects the results of all connections in one turn.
type appRun struct {
	closing atomic.Bool // the workers' connections are being closed

	mu       sync.Mutex
	newPages int
	requests int
	written  int             // bytes of values
	jobs     []time.Duration // from the time at which a job was due until LPUSH replied
}

// appConn is the loadgen.Workload of one connection.
type appConn struct {
	*appRun
	part    appPart
	elapsed func() time.Duration
	item    int // the page or session of the current operation
}

// Next starts an operation.
func (c *appConn) Next(b *loadgen.Batch) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch c.part {
	case pagePart:
		c.item = rand.IntN(hotPages)
		if rand.Float64() < newPageShare {
			c.item = hotPages + c.newPages
			c.newPages++
		}
		c.send(b, getRequest, 0, "GET", pageKey(c.item))
	case sessionPart:
		c.item = rand.IntN(sessionCount)
		c.send(b, getRequest, 0, "GET", sessionKey(c.item))
	case jobPart:
		c.send(b, setRequest, jobSize, "LPUSH", jobQueueKey, randomValue(jobSize))
	}
	return true
}

// Answered stores a page after a miss, stores half of the sessions that were read, and records the latency of a job.
func (c *appConn) Answered(b *loadgen.Batch) {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch read := b.Tag == getRequest; {
	case c.part == jobPart:
		c.jobs = append(c.jobs, c.elapsed()-b.Due)
	case c.part == pagePart && read && b.Nulls > 0:
		size := pageSize(c.item)
		c.send(b, setRequest, size, setForADay(pageKey(c.item), size)...)
	case c.part == sessionPart && read && rand.IntN(2) == 0:
		c.send(b, setRequest, sessionSize, setForADay(sessionKey(c.item), sessionSize)...)
	}
}

// Unsent records how long a job has waited so far, so that a stall at the end of a turn is not hidden.
func (c *appConn) Unsent(due time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.part == jobPart {
		c.jobs = append(c.jobs, c.elapsed()-due)
	}
}

func (c *appConn) send(b *loadgen.Batch, kind, written int, args ...string) {
	b.Out, b.Expect, b.Tag = appendCommand(b.Out[:0], args), 1, kind
	c.requests++
	c.written += written
}

// application is the open connections of one turn.
type application struct {
	parts   [len(appParts)][]*peer.Client
	workers []*peer.Client
}

// connect opens the application's connections. The caller must close them even after an error.
func (a *application) connect(s *setup) error {
	open := func(clients *[]*peer.Client, n int, addr, db string) error {
		for range n {
			c, err := s.dial(addr, db)
			if err != nil {
				return err
			}
			*clients = append(*clients, c)
		}
		return nil
	}
	return errors.Join(
		open(&a.parts[pagePart], appParts[pagePart].conns, s.cache, pagesDB),
		open(&a.parts[sessionPart], appParts[sessionPart].conns, s.store, storeDB),
		open(&a.parts[jobPart], appParts[jobPart].conns, s.store, storeDB),
		open(&a.workers, jobWorkers, s.store, storeDB))
}

func (a *application) close() {
	for _, clients := range append(a.parts[:], a.workers) {
		for _, c := range clients {
			c.Close()
		}
	}
}

// run sends the load for d, and then closes the connections. It fails if a server returns an error.
func (a *application) run(r *appRun, d time.Duration) error {
	var workers, senders sync.WaitGroup
	workerErrs, senderErrs := make([]error, len(a.workers)), make([]error, len(a.parts))
	for i, c := range a.workers {
		workers.Go(func() { workerErrs[i] = r.work(c) })
	}
	for part, clients := range a.parts {
		driver := &loadgen.Driver{Threads: 1, FailOnError: true, Rate: appParts[part].rate, Random: true, Duration: d}
		driver.NewWorkload = func(int) loadgen.Workload {
			return &appConn{appRun: r, part: appPart(part), elapsed: driver.Elapsed}
		}
		senders.Go(func() { senderErrs[part] = driver.Run(context.Background(), each(clients, (*peer.Client).Conn)) })
	}

	senders.Wait()
	r.closing.Store(true)
	a.close()
	workers.Wait()
	return errors.Join(append(senderErrs, workerErrs...)...)
}

// work takes jobs from the queue until its connection is closed.
func (r *appRun) work(c *peer.Client) error {
	for {
		_, err := c.Do("BRPOP", jobQueueKey, "2")
		if r.closing.Load() {
			return nil
		} else if err != nil {
			return fmt.Errorf("worker: %w", err)
		}

		r.mu.Lock()
		r.requests++
		r.mu.Unlock()
	}
}

// populate fills the memory with pages. The hot pages and the sessions come last, so that every setup starts with all of them.
func (s *setup) populate(memoryMiB int) error {
	if err := s.findMaster(); err != nil {
		return err
	}

	// The extra half starts the run in the middle of a snapshot cycle, so that it does not undercount snapshots.
	s.newPages = 3 * (memoryMiB << 20) / 2 / meanPageSize
	total := s.newPages + hotPages
	err := s.write(s.cache, pagesDB, total, func(i int) []string {
		page := total - 1 - i
		return setForADay(pageKey(page), pageSize(page))
	})
	if err != nil {
		return err
	}
	return s.write(s.store, storeDB, sessionCount, func(i int) []string { return setForADay(sessionKey(i), sessionSize) })
}

// write sends n commands in pipelines. Each pipeline waits for a replica, so that replication keeps up.
func (s *setup) write(addr, db string, n int, command func(i int) []string) error {
	const depth = 100
	c, err := s.dial(addr, db)
	if err != nil {
		return err
	}
	defer c.Close()

	for first := 0; first < n; first += depth {
		count := min(depth, n-first)
		for i := range count {
			c.Queue(command(first + i)...)
		}
		c.Queue(waitForReplica...)
		if err := c.Flush(); err != nil {
			return err
		}
		for range count + 1 {
			if _, err := c.Skip(); err != nil {
				return err
			}
		}
	}
	return nil
}
