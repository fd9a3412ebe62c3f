// Package loadgen sends batches of requests over many connections and counts the replies. It is the
// load driver of both `cached bench` and tests/bench.
//
// Each connection has at most one batch in flight. In a closed loop, a connection sends its next batch
// as soon as it has all replies. In an open loop, batches are due at a fixed rate, and the next free
// connection sends each one. A Workload encodes the requests and records the measurements.
//
// On Linux, a few threads serve all plain TCP connections with epoll. This bypasses the Go scheduler, so
// the driver uses less CPU time than the server. Other connections get a goroutine each.
package loadgen

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"time"
)

// ReplyTimeout is how long a server may take to reply before a run fails.
const ReplyTimeout = 20 * time.Second

// drainTimeout is how long a cancelled run waits for outstanding replies. Without the wait, a request in
// flight could be served after the caller has deleted its keys.
const drainTimeout = 2 * time.Second

// Batch is the group of requests that one connection has in flight. The driver reuses it.
type Batch struct {
	Counter // of the replies

	Out  []byte        // the encoded requests
	Conn int           // the index of the connection
	Due  time.Duration // since the start of the run; in the past if no connection was free on time
	Tag  int           // for use by the Workload
}

// Workload supplies the batches of one sender, which is a thread or a goroutine. Its methods are not
// called concurrently.
type Workload interface {
	// Next sets Out and Expect of an empty batch. It returns false if there is nothing left to send.
	Next(b *Batch) bool
	// Answered is called when all replies to b have arrived. If it sets Out and Expect again, the
	// driver sends those requests on the same connection and then calls Answered again.
	Answered(b *Batch)
	// Unsent is called at the end of an open loop for each batch that was due but never sent.
	Unsent(due time.Duration)
}

// Driver performs one run. Set its fields before the run starts.
type Driver struct {
	// NewWorkload returns the workload of a sender. It may be called concurrently. Senders are numbered
	// from 0, and there is at most one for each connection.
	NewWorkload func(sender int) Workload

	Threads     int           // the maximum number of epoll threads; at least 1
	CPUs        []int         // the CPUs to pin those threads to; nil for any
	Rate        float64       // batches per second; 0 for a closed loop
	Random      bool          // in an open loop, batches arrive as a Poisson process instead of evenly
	Duration    time.Duration // 0, in a closed loop only, runs until the workloads are exhausted
	FailOnError bool          // fail at the first error reply instead of counting it

	start     time.Time
	cancelled atomic.Bool
}

// Run sends the load over conns and waits for the last replies. If ctx is cancelled, it stops sending
// early. The caller must close the connections, and cannot use them for anything else afterwards.
func (d *Driver) Run(ctx context.Context, conns []net.Conn) error {
	d.start = time.Now()
	stop := context.AfterFunc(ctx, func() {
		d.cancelled.Store(true)
		for _, c := range conns {
			c.SetDeadline(time.Now().Add(drainTimeout)) //nolint:errcheck // the connection is about to be closed
		}
	})
	defer stop()
	return d.run(conns)
}

// Elapsed returns the time since the start of the run.
func (d *Driver) Elapsed() time.Duration { return time.Since(d.start) }

// reset empties b for the next batch of its connection.
func (b *Batch) reset(due time.Duration) {
	b.Counter, b.Out, b.Due, b.Tag = Counter{}, b.Out[:0], due, 0
}

// countReplies counts the replies in data towards b.
func (d *Driver) countReplies(b *Batch, data []byte) error {
	if err := b.Take(data); err != nil {
		return err
	}
	if d.FailOnError && b.Errors > 0 {
		return fmt.Errorf("the server replied %q", b.Err)
	}
	return nil
}
