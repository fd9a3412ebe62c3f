package session_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// lease asks for a lease and returns state, value and token.
func (c *client) lease(command string) (state, val, token string) {
	c.T.Helper()
	c.Send(command)
	return c.leaseReply()
}

func (c *client) leaseReply() (state, val, token string) {
	c.T.Helper()
	r := c.Reply()
	if len(r.Elems) != 5 {
		c.T.Fatalf("the answer is %s", protocol.Format(r))
	}
	return string(r.Elems[0].Str), string(r.Elems[1].Str), string(r.Elems[2].Str)
}

// TestAThousandCallersGetOneToken is a stampede: all miss, one loads, all are served.
func TestAThousandCallersGetOneToken(t *testing.T) {
	srv := startWide(t)
	const callers = 1000
	var clients []*client
	for range callers {
		clients = append(clients, dial(t, srv))
	}
	var tokens, values atomic.Int64
	var wg sync.WaitGroup
	for _, c := range clients {
		wg.Go(func() {
			state, val, token := c.lease("LEASE k WAIT 5000")
			if state == "load" {
				tokens.Add(1)
				time.Sleep(20 * time.Millisecond)
				c.Expect("LEASEFILL k "+token+" VALUE v EX 10", "(integer) 1")
				return
			}
			if state == "hit" && val == "v" {
				values.Add(1)
			}
		})
	}
	wg.Wait()
	if tokens.Load() != 1 || values.Load() != callers-1 {
		t.Errorf("%d were told to load, %d got the value", tokens.Load(), values.Load())
	}
	blocked(t, srv, 0)
}

func TestWaitersLearnThatThereIsNothing(t *testing.T) {
	srv := start(t)
	a, b := dial(t, srv), dial(t, srv)
	_, _, token := a.lease("LEASE k")
	b.Send("LEASE k WAIT 0")
	blocked(t, srv, 1)
	a.Expect("LEASEFILL k "+token+" NEGATIVE EX 10", "(integer) 1")
	if state, _, _ := b.leaseReply(); state != "negative" {
		t.Errorf("the waiter got %s", state)
	}
}

// TestTheNextInLineLoads hands a lease from one to the next as it is given up, voided
// and simply ends.
func TestTheNextInLineLoads(t *testing.T) {
	srv := start(t)
	first := dial(t, srv)
	_, _, token := first.lease("LEASE k FOR 60000")
	var line []*client
	for i := range 5 {
		c := dial(t, srv)
		c.Send("LEASE k FOR 150 WAIT 0")
		blocked(t, srv, i+1)
		line = append(line, c)
	}
	first.Expect("LEASEGIVEUP k "+token, "(integer) 1")
	if state, _, _ := line[0].leaseReply(); state != "load" {
		t.Errorf("after giving up: %s", state)
	}
	first.Expect("DEL k", "(integer) 0")
	if state, _, _ := line[1].leaseReply(); state != "load" {
		t.Errorf("after DEL: %s", state)
	}
	began := time.Now()
	if state, _, _ := line[2].leaseReply(); state != "load" {
		t.Errorf("after the end: %s", state)
	}
	if took := time.Since(began); took > 30*time.Second {
		t.Errorf("the lease of 150 ms ended after %v", took)
	}
	first.Expect("SET k v", "OK")
	for _, c := range line[3:] {
		if state, val, _ := c.leaseReply(); state != "hit" || val != "v" {
			t.Errorf("after SET: %s %q", state, val)
		}
	}
}

func TestAWaitEndsInAPipelineToo(t *testing.T) {
	srv := start(t)
	a, b := dial(t, srv), dial(t, srv)
	a.lease("LEASE k FOR 60000")
	b.Send("SET x 1", "LEASE k WAIT 50", "GET x", "LEASE k")
	if r := b.Reply(); string(r.Str) != "OK" {
		t.Error(protocol.Format(r))
	}
	if r := b.Reply(); len(r.Elems) != 0 {
		t.Error(protocol.Format(r))
	}
	if r := b.Reply(); string(r.Str) != "1" {
		t.Error(protocol.Format(r))
	}
	if state, _, _ := b.leaseReply(); state != "wait" {
		t.Error(state)
	}
}

func TestTransactionsAndWatchesSeeLeases(t *testing.T) {
	srv := start(t)
	a, b := dial(t, srv), dial(t, srv)
	_, _, token := a.lease("LEASE k")
	b.Expect("MULTI", "OK", "LEASE k WAIT 0", "QUEUED")
	if r := b.Do("EXEC"); len(r.Elems) != 1 || string(r.Elems[0].Elems[0].Str) != "wait" {
		t.Error(protocol.Format(r))
	}
	for _, change := range []string{
		"LEASEFILL k " + token + " VALUE v EX 100 TAGS 1 t", "INVALIDATETAG t",
	} {
		b.Expect("WATCH k", "OK")
		a.Do(change)
		b.Expect("MULTI", "OK", "SET x 1", "QUEUED")
		if r := b.Do("EXEC"); r.Kind != '*' && r.Kind != '_' || len(r.Elems) != 0 {
			t.Errorf("after %s: %s", change, protocol.Format(r))
		}
	}
}

// TestRacesOfLoadersNeverBringBackTheOld has loaders race with changes of what they
// load. What is read must never be older than the last change that was invalidated.
func TestRacesOfLoadersNeverBringBackTheOld(t *testing.T) {
	srv := startWide(t)
	const loaders, changes = 6, 300
	var row, acked atomic.Int64 // the database, and what of it was invalidated
	var old atomic.Int64
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for i := range loaders {
		c := dial(t, srv)
		wg.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-stop:
					return
				default:
				}
				floor := acked.Load()
				state, val, token := c.lease("LEASE k FOR 2000 WAIT 1000")
				switch state {
				case "load", "refresh":
					seen := row.Load()
					time.Sleep(time.Duration(n%3) * 100 * time.Microsecond)
					tag := []string{"", " TAGS 1 t"}[i%2]
					c.Do(fmt.Sprintf("LEASEFILL k %s VALUE %d PX 20 STALE 0%s", token, seen, tag))
				case "hit", "stale":
					var seen int64
					fmt.Sscan(val, &seen)
					if seen < floor {
						old.Add(1)
					}
				}
			}
		})
	}
	w := dial(t, srv)
	for i := range int64(changes) {
		row.Add(1)
		if i%3 == 0 {
			w.Do("INVALIDATETAG t") // half of the values
		}
		w.Do([]string{"INVALIDATE k", "DEL k"}[i%2])
		acked.Store(row.Load())
		time.Sleep(200 * time.Microsecond)
	}
	close(stop)
	wg.Wait()
	if n := old.Load(); n != 0 {
		t.Errorf("%d reads were of a row that had been invalidated", n)
	}
}

func TestALeaseReadIsAReadToTracking(t *testing.T) {
	srv := start(t)
	a, b := dial(t, srv), dial(t, srv)
	b.Do("HELLO 3")
	b.Expect("CLIENT TRACKING ON", "OK")
	a.Do("LEASEFILL k * VALUE v EX 100")
	b.lease("LEASE k")
	a.Do("INVALIDATE k")
	if r := b.Reply(); len(r.Elems) != 2 || string(r.Elems[0].Str) != "invalidate" {
		t.Errorf("after INVALIDATE: %s", protocol.Format(r))
	}
}

// TestTheStreamOfInvalidationsIsReadOnByAnotherConnection: a near cache that lost its
// connection goes on where it was, or learns that it cannot.
func TestTheStreamOfInvalidationsIsReadOnByAnotherConnection(t *testing.T) {
	srv := start(t)
	w := dial(t, srv)
	read := func(how string) (cursor, told string) {
		t.Helper()
		r := dial(t, srv).Do("INVALIDATIONS " + how)
		if len(r.Elems) != 3 {
			t.Fatalf("INVALIDATIONS %s: %s", how, protocol.Format(r))
		}
		told = fmt.Sprint(r.Elems[1].Int)
		for _, e := range r.Elems[2].Elems {
			told += " " + string(e.Str)
		}
		return string(r.Elems[0].Str), told
	}
	expect := func(how, want string) (cursor string) {
		t.Helper()
		cursor, told := read(how)
		if told != want {
			t.Errorf("INVALIDATIONS %s: %q, want %q", how, told, want)
		}
		return cursor
	}
	w.Do("SET before v")
	first := expect("", "0")
	w.Do("SET user:1 v")
	w.Do("LEASEFILL page:1 * VALUE v TAGS 1 news")
	w.Do("INVALIDATETAG news sport")
	w.Do("DEL user:1")
	last := expect(first, "0 key user:1 key page:1 tag news tag sport key user:1")
	expect(last, "0")
	second := expect(first+" COUNT 1", "0 key user:1")
	expect(second, "0 key page:1 tag news tag sport key user:1")
	expect(first+" PREFIX page: TAG sport", "0 key page:1 tag sport")
	expect(first+" PREFIX none: PREFIX user: TAG none", "0 key user:1 key user:1")

	w.Do("MSET" + strings.Repeat(" x v", 1<<16+1)) // more than the stream keeps
	after := expect(last, "1")
	w.Do("SET user:2 v")
	expect(after, "0 key user:2")
	expect("1-1", "1") // of a server that is no more
}
