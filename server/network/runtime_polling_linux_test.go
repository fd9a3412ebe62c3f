package network

import (
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// TestALoopIsRungWhicheverWayItWaits: the loop goes from one way of waiting to the
// other again and again, and no wake, no input and no new connection is lost.
func TestALoopIsRungWhicheverWayItWaits(t *testing.T) {
	var given, ahead atomic.Uint64 // what others have been given; how far the clock is, in units of calm
	var busy atomic.Bool
	w := start(t, Options{
		Loops: 1, Limits: DefaultLimits(),
		Now: func() time.Time { return time.Now().Add(time.Duration(ahead.Load()) * runtimePollingIdle) },
		HandedOver: func() uint64 {
			if busy.Load() {
				return given.Add(1)
			}
			return given.Load()
		},
	})
	l := w.srv.loops[0]
	ways := map[bool]int{}
	a, b := w.dial(), w.dial()
	for i := range 400 {
		busy.Store(i%3 == 0)
		ahead.Add(2)
		b.ping() // the loop learns of it
		a.send("WAIT\r\n")
		w.eventually("it parks", func() bool { return w.toy.waiting() == 1 })
		ways[l.runtimePolling.file.Load() != nil]++
		w.toy.release("now")
		a.want("$3", "now")
		if i%50 == 0 {
			w.dial().ping()
		}
	}
	if runtime.GOMAXPROCS(0) > 1 && (ways[true] == 0 || ways[false] == 0) {
		t.Errorf("it waited beside others %d times, and its own way %d times", ways[true], ways[false])
	}
}

func TestALoopWaitsInTheRuntimeOnlyWhileRequestsAreRare(t *testing.T) {
	var step, elapsed atomic.Int64
	began := time.Now()
	w := start(t, Options{
		Loops: 1, Limits: DefaultLimits(),
		Now: func() time.Time { return began.Add(time.Duration(elapsed.Add(step.Load()))) },
	})
	c := w.dial()
	for _, pause := range []time.Duration{0, 2 * rarePause, 0, 10 * rarePause, rarePause / 20} { // a pause can span several readings
		step.Store(int64(pause))
		for range 200 {
			c.ping()
		}
		c.send("WAIT\r\n")
		w.eventually("it parks", func() bool { return w.toy.waiting() == 1 })
		if attached := w.srv.loops[0].runtimePolling.file.Load() != nil; attached != (pause > rarePause) {
			t.Errorf("with pauses of %v, waiting in the runtime's poller is %v", pause, attached)
		}
		w.toy.release("now")
		c.want("$3", "now")
		w.dial().ping()
	}
}

func TestLoopsOfAllServersShareTheProcessors(t *testing.T) {
	options := Options{Loops: 1, Limits: DefaultLimits()}
	first := start(t, options).srv
	first.SetProcessors(2)
	t.Run("two servers", func(t *testing.T) {
		start(t, options)
		if !first.fewProcessors() {
			t.Error("two sleeping loops may keep both processors")
		}
	})
	if first.fewProcessors() {
		t.Error("the loop of a closed server is still counted")
	}
}

// TestALightlyLoadedLoopLeavesNoWorkBehind covers the work that causes no further event: connections
// still in the listener's queue, events beyond one poll, and a pipeline that exceeds its turn.
func TestALightlyLoadedLoopLeavesNoWorkBehind(t *testing.T) {
	var given, readings atomic.Uint64
	w := start(t, Options{
		Loops: 1, Limits: DefaultLimits(),
		Now:        func() time.Time { return time.Now().Add(time.Duration(readings.Add(1)) * lightSleep) },
		HandedOver: func() uint64 { return given.Add(1) },
	})
	whileHeld := func(f func()) {
		held, release := make(chan struct{}), make(chan struct{})
		defer close(release)
		w.srv.loops[0].do(func() {
			close(held)
			<-release
		})
		<-held
		f()
	}
	var clients []*client
	for len(clients) <= eventsPerIteration {
		whileHeld(func() {
			for range w.srv.Limits().AcceptsPerCycle + 1 {
				clients = append(clients, w.dial())
			}
		})
		clients[len(clients)-1].ping()
	}
	whileHeld(func() {
		for _, c := range clients {
			c.send("PING\r\n")
		}
	})
	for _, c := range clients {
		c.want("+PONG")
	}
	const pipeline = 3 * commandsPerIteration
	clients[0].send("%s", strings.Repeat("PING\r\n", pipeline))
	for range pipeline {
		clients[0].want("+PONG")
	}
}
