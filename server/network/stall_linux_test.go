package network

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// lockingToy waits for a lock in Closed, and before it serves input that contains "locked".
type lockingToy struct {
	*toy
	unlocked chan struct{}
	waits    atomic.Int32
	inShard  atomic.Int32 // calls that use shard 0
	overlap  atomic.Bool
}

func (t *lockingToy) wait() {
	t.waits.Add(1)
	<-t.unlocked
}

func (t *lockingToy) Serve(c *Conn, in []byte) int {
	if c.Loop() == 0 {
		if t.inShard.Add(1) > 1 {
			t.overlap.Store(true)
		}
		defer t.inShard.Add(-1)
	}
	if bytes.Contains(in, []byte("locked")) {
		t.wait()
	}
	return t.toy.Serve(c, in)
}

func (t *lockingToy) Closed(c *Conn, err error) {
	t.wait()
	t.toy.Closed(c, err)
}

// whileLocked runs a test on one loop with a locked lockingToy, once for each way in which a loop polls.
func whileLocked(t *testing.T, test func(w *world, h *lockingToy, unlock func())) {
	var given atomic.Uint64
	for name, handedOver := range map[string]func() uint64{"epoll": nil, "runtime": func() uint64 { return given.Add(1) }} {
		t.Run(name, func(t *testing.T) {
			w := start(t, Options{Loops: 1, Limits: DefaultLimits(), HandedOver: handedOver})
			h := &lockingToy{toy: w.toy, unlocked: make(chan struct{})}
			addrs, err := w.srv.Listen(Endpoint{Handler: h, Bind: []string{"127.0.0.1"}})
			w.must(err)
			w.addr = addrs[0]
			unlock := sync.OnceFunc(func() { close(h.unlocked) })
			defer unlock()
			test(w, h, unlock)
			w.eventually("the watchdog stops", func() bool { return !w.srv.Stalled() && !w.srv.loops[0].watchdog.armed.Load() })
			if h.overlap.Load() {
				t.Error("two calls used the loop's shard at the same time")
			}
		})
	}
}

func (t *lockingToy) awaitCall(w *world) {
	w.eventually("a call waits for the lock", func() bool { return t.waits.Load() > 0 })
}

func TestLoopFinishesIterationWithoutStalledCalls(t *testing.T) {
	whileLocked(t, func(w *world, _ *lockingToy, unlock func()) {
		var clients [5]*client
		for i := range clients {
			clients[i] = w.dial()
			clients[i].ping()
		}
		held, sent := make(chan struct{}), make(chan struct{})
		w.srv.loops[0].do(func() {
			close(held)
			<-sent
		})
		<-held
		for i, c := range clients {
			c.push("ECHO %s%d\r\nPI", []string{"served", "locked"}[i%2], i)
		}
		close(sent)
		for i := 0; i < len(clients); i += 2 {
			clients[i].want("$7", fmt.Sprint("served", i))
		}
		for _, c := range clients {
			c.send("NG\r\n")
		}
		w.dial().ping()
		unlock()
		for i, c := range clients {
			if i%2 == 1 {
				c.want("$7", fmt.Sprint("locked", i))
			}
			c.want("+PONG")
		}
	})
}

func TestStalledPipelineIsAnsweredAfterHangUp(t *testing.T) {
	whileLocked(t, func(w *world, h *lockingToy, unlock func()) {
		c := w.dial()
		c.ping()
		c.send("ECHO locked\r\n%s", strings.Repeat("PING\r\n", 2*commandsPerIteration))
		h.awaitCall(w)
		w.must(c.halfClose())
		w.srv.sweep()
		w.dial().ping()
		if w.srv.Responds(time.Millisecond) {
			w.Error("Responds ignores a stalled call")
		}
		unlock()
		if got := c.wantClosed(); got != "$6\r\nlocked\r\n"+strings.Repeat("+PONG\r\n", 2*commandsPerIteration) {
			w.Errorf("got %d bytes: %.50q", len(got), got)
		}
	})
}

func TestMailKeepsOrderBehindStalledPost(t *testing.T) {
	whileLocked(t, func(w *world, h *lockingToy, unlock func()) {
		c := w.dial()
		c.ping()
		conn := w.only()
		conn.Post(func(c *Conn) {
			h.wait()
			c.Out().Int(1)
		})
		conn.Send([]byte(":2\r\n"))
		h.awaitCall(w)
		conn.Post(func(c *Conn) { c.Out().Int(3) })
		w.dial().ping()
		unlock()
		conn.Send([]byte(":4\r\n"))
		c.want(":1", ":2", ":3", ":4")
	})
}

func TestLoopContinuesWithoutStalledClose(t *testing.T) {
	whileLocked(t, func(w *world, h *lockingToy, unlock func()) {
		w.dial().send("QUIT\r\n")
		h.awaitCall(w)
		w.dial().ping()
		unlock()
		w.eventually("the connection is forgotten", func() bool { return w.srv.Len() == 1 })
	})
}

func TestLoopPollsWhileEveryHandOverStalls(t *testing.T) {
	var locked atomic.Bool
	unlocked := make(chan struct{})
	defer close(unlocked)
	w := start(t, Options{Loops: 1, Limits: DefaultLimits(), HandedOver: func() uint64 {
		if locked.Load() {
			<-unlocked
		}
		return 0
	}})
	locked.Store(true)
	w.dial().ping()
	w.dial().ping()
}
