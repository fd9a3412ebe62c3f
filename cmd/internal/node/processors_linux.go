package node

import (
	"context"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/cachedserver/cached/cluster/alarm"
)

// Where a processor is idle, Go's scheduler wakes a thread for almost every goroutine that
// is made ready. A write in a cluster passes a dozen goroutines on each node, each for some
// microseconds: the threads that are woken for them cost more than their work does. So a
// node of a cluster has as many processors as it keeps busy, and no more.
//
// Measured with three nodes on two cores, of whose time each gets a part, as against two
// processors all the time: one connection's writes 1.45x at 0.56x the processor time,
// those of 50 connections 1.14x at 0.77x, with pipelines of 16 1.11x at 0.81x.
//
// One processor also suffices with a WAL. An fsync releases it first (writeback.Sync), and the runtime takes it from
// any other blocked system call within 20 ms.

// processors is how many processors a node has.
type processors struct {
	most  int
	now   int
	looks int     // since the last decision
	busy  float64 // the sum of their results
}

const (
	lookEvery = 20 * time.Millisecond
	// A node with one processor, of which less than idleBelow is busy, is looked at each idleLookEvery.
	idleBelow     = 0.1
	idleLookEvery = 100 * time.Millisecond
	// fullFrom is how busy processors are, on average, when there are to be more.
	fullFrom = 0.85
	// A processor is removed if the others would be less than slackBelow busy, on average over slackLooks looks.
	// Single looks do not count, because each garbage collection would keep the processor for another second.
	slackBelow = 0.7
	slackLooks = 50
)

// next returns how many processors there are to be, after a time in which so many were busy.
func (p *processors) next(busy float64) int {
	p.looks, p.busy = p.looks+1, p.busy+busy
	switch {
	case busy > fullFrom*float64(p.now):
		p.now = min(2*p.now, p.most)
	case p.looks < slackLooks:
		return p.now
	case p.busy/float64(p.looks) < slackBelow*float64(p.now-1):
		p.now--
	}
	p.looks, p.busy = 0, 0
	return p.now
}

// pause is the time until the next look.
func (p *processors) pause(busy float64) time.Duration {
	if p.now == 1 && busy < idleBelow {
		return max(alarm.UntilNext(idleLookEvery), lookEvery)
	}
	return lookEvery
}

// keepProcessors has the node's processors follow its work until it is ended: at least one,
// at most as many as there are now. tell is told of fewer before there are, and of more after.
func keepProcessors(tell func(int)) (end func(context.Context) error) {
	most := runtime.GOMAXPROCS(0)
	if most == 1 {
		return func(context.Context) error { return nil }
	}
	quit, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		p := processors{most: most, now: most}
		tick := time.NewTimer(lookEvery)
		defer tick.Stop()
		used, at := processTime(), time.Now()
		for {
			select {
			case <-quit:
				return
			case <-tick.C:
			}
			before, since := used, at
			used, at = processTime(), time.Now()
			was, busy := p.now, float64(used-before)/float64(max(at.Sub(since), time.Millisecond))
			now := p.next(busy)
			tick.Reset(p.pause(busy))
			if now < was {
				tell(now)
			}
			if now != was {
				runtime.GOMAXPROCS(now)
			}
			if now > was {
				tell(now)
			}
		}
	}()
	return func(context.Context) error {
		close(quit)
		<-ended
		return nil
	}
}

// processTime is the processor time of all threads so far. The call is a raw one: any other
// may wake the runtime's monitor thread, which then polls fifty times.
func processTime() time.Duration {
	var t unix.Timespec
	if _, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_PROCESS_CPUTIME_ID, uintptr(unsafe.Pointer(&t)), 0); errno != 0 {
		return 0
	}
	return time.Duration(t.Nano())
}
