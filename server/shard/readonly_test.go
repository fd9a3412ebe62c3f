package shard_test

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
)

func TestTransactionsReadCommittedStateWhileDisksAreFull(t *testing.T) {
	for _, stuck := range []string{"SREM KEY x", "SPOP KEY"} { // a plain entry, and a speculative one
		synctest.Test(t, func(t *testing.T) {
			f := newFake(t, 3, 0).servesExec()
			keys := keysApart(2)
			for _, key := range keys {
				f.client(0).do("SADD " + key + " x")
			}
			f.settle()
			room := make(chan struct{})
			f.commits.Store(&room)
			pending := make(chan string, len(keys))
			for _, key := range keys {
				go func() { pending <- f.client(0).do(strings.ReplaceAll(stuck, "KEY", key)) }()
			}
			time.Sleep(10 * time.Millisecond)
			f.disksFull.Store(true)
			time.Sleep(200 * time.Millisecond)

			for node := range f.nodes {
				if got := f.exec(node, "SCARD "+keys[0]); strings.Count(got, ":1") != 1 {
					t.Errorf("%s: a transaction in one partition returns %q", stuck, got)
				}
				if got := f.exec(node, "SCARD "+keys[0], "SCARD "+keys[1]); strings.Count(got, ":1") != 2 {
					t.Errorf("%s: a transaction in two partitions returns %q", stuck, got)
				}
			}
			for _, commands := range [][]string{{"SADD " + keys[0] + " y"}, {"SCARD " + keys[0], "SADD " + keys[1] + " y"}} {
				if got := f.exec(0, commands...); !strings.HasPrefix(got, "-") {
					t.Errorf("%s: %q returns %q", stuck, commands, got)
				}
			}

			for range keys {
				select {
				case got := <-pending:
					if !strings.HasPrefix(got, "-UNKNOWNOUTCOME") {
						t.Errorf("%s returns %q", stuck, got)
					}
				case <-time.After(time.Minute):
					t.Errorf("%s gets no reply", stuck)
				}
			}

			f.disksFull.Store(false)
			close(room)
			time.Sleep(time.Second)
			for _, key := range keys {
				if got := f.client(1).do("SCARD " + key); got != ":0" {
					t.Errorf("%s: afterwards %s has %s members, want 0", stuck, key, got)
				}
			}
		})
	}
}

func TestReadsPassPreparedTransactionWhileDisksAreFull(t *testing.T) {
	for _, tc := range []struct{ name, stuck, during, after string }{
		{"committed", "before finished", "2", "2"},
		{"undecided", "before decided", "1", "2"},
		{"aborted", "before decided", "1", "1"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { readPastPrepared(t, tc.stuck, tc.during, tc.after) })
		})
	}
}

// readPastPrepared fills the disks at one step of a transaction that increments two keys from 1.
func readPastPrepared(t *testing.T, stuck, during, after string) {
	f := newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()
	keys := keysAmong(2, 2)
	a, b := keys[0], keys[1]
	f.client(2).do("MSET", a, "1", b, "1")
	expect := func(when, n string) {
		one, both := "$1 "+n, "*2 $1 "+n+" $1 "+n
		for node := range f.nodes {
			c := f.client(node)
			got := []string{c.do("GET", b), f.exec(node, "GET "+b), c.do("MGET", a, b), f.exec(node, "GET "+a, "GET "+b), c.do("DBSIZE")}
			if want := []string{one, "*1 " + one, both, both, ":2"}; !slices.Equal(got, want) {
				t.Errorf("%s, node %d: got %q, want %q", when, node, got, want)
			}
		}
		if _, err := f.leader(0).log.Cut(uint64(time.Now().UnixNano())); err != nil {
			t.Errorf("%s: backup: %v", when, err)
		}
		for p := range keys {
			if got := backedUpValue(t, f, p); got != n {
				t.Errorf("%s: the backup of partition %d has %q, want %q", when, p, got, n)
			}
		}
		time.Sleep(11 * time.Second) // the unclaimed snapshots are released
	}
	room := map[string]chan struct{}{"before decided": make(chan struct{}), "before finished": make(chan struct{})}
	hold := func(at string) bool {
		if at == stuck || at == "before finished" {
			f.disksFull.Store(true)
			<-room[at]
		}
		return true
	}
	f.steps.Store(&hold)
	if got := f.exec(2, "INCR "+a, "INCR "+b); got != "*2 :2 :2" && !strings.Contains(got, "cannot write to the WAL") {
		t.Errorf("the transaction returns %q", got)
	}
	expect("with full disks", during)
	for _, got := range []string{f.client(2).do("INCR", b), f.exec(2, "INCR "+b)} {
		if !strings.HasPrefix(got, "-MISCONF") {
			t.Errorf("a write returns %q", got)
		}
	}

	checkObservers := observe(t, f, b)
	if after == "1" {
		f.move(0, 2)
	}
	close(room["before decided"])
	time.Sleep(time.Millisecond)
	expect("after the decision", after)

	f.refill(t, 1, 2)
	f.steps.Store(nil)
	f.disksFull.Store(false)
	close(room["before finished"])
	time.Sleep(time.Second)
	expect("with free space", after)
	checkObservers(during != after)
	for _, n := range f.nodes {
		if got, want := n.state(t), f.nodes[0].state(t); !slices.Equal(got, want) {
			t.Errorf("node %s has %q, want %q", n.id, got, want)
		}
	}
}

// observe watches a key of partition 1 and subscribes to that partition. check verifies whether both saw one change.
func observe(t *testing.T, f *fake, key string) (check func(changed bool)) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	n, feed := f.leader(1), new(subscriber)
	if sn, err := n.log.Subscribe(ctx, 1, feed); err != nil {
		t.Errorf("Subscribe: %v", err)
	} else {
		sn.Close()
	}
	guard, err := n.log.Watch(n.ks.View(), time.Now().UnixMilli(), []byte(key))
	if err != nil {
		t.Errorf("Watch: %v", err)
	}
	return func(changed bool) {
		if got, err := feed.received(); err != nil || len(got) > 1 || changed != (len(got) == 1) {
			t.Errorf("the feed has %q, error %v", got, err)
		}
		b := engine.Batch{Out: new(protocol.Writer), Guards: []engine.Guard{guard}}
		if n.exec(&b, []string{"GET " + key}); b.Broken != changed {
			t.Errorf("the guard is broken: %t, want %t", b.Broken, changed)
		}
	}
}

// backedUpValue returns the value of the only key in a backup of one partition.
func backedUpValue(t *testing.T, f *fake, p int) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	sn, err := f.leader(p).log.Mark(ctx, p)
	if err != nil {
		return err.Error()
	}
	defer sn.Close()
	r, err := sn.Next()
	if r == nil {
		t.Errorf("the backup of partition %d is empty: %v", p, err)
		return ""
	}
	if n, ok := r.Int(); ok {
		return strconv.FormatInt(n, 10)
	}
	return string(r.Payload())
}

func TestReadOnlyRunKeepsExpiredKeysForEntriesInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, 0, 0).servesExec()
		f.client(0).do("SET k v PX 500")
		room := make(chan struct{})
		f.commits.Store(&room)
		go f.client(0).do("PERSIST k")
		time.Sleep(10 * time.Millisecond)
		f.disksFull.Store(true)
		time.Sleep(time.Second)
		f.exec(0, "DEL k")
		f.disksFull.Store(false)
		close(room)
		time.Sleep(time.Second)
		if leader, follower := f.nodes[0].state(t), f.nodes[1].state(t); !slices.Equal(leader, follower) {
			t.Errorf("the leader has %q, and a follower has %q", leader, follower)
		}
	})
}

// A write of the key that a transaction has read is ordered after it. A later read must not be ordered before it.
func TestFullDisksOfOnePartitionKeepTransactionsSerializable(t *testing.T) {
	for mode := range 4 {
		synctest.Test(t, func(t *testing.T) {
			f, k := newFakeWithLeases(t, 3, mode&1 != 0, mode&2 != 0)
			f.nodes[0].log.SetDurable()
			f.holdLog(0, time.Second)
			transaction := started(func() string { return f.exec(0, "GET "+k[2], "SET "+k[0]+" v") })
			time.Sleep(100 * time.Millisecond)
			f.unwritable[0].Store(true)
			time.Sleep(300 * time.Millisecond)
			if got := f.client(1).look("INCR", k[2]) + " " + f.client(1).look("GET", k[0]); got != ":1 $1 v" {
				t.Errorf("mode %d: INCR and GET return %q", mode, got)
			}
			f.unwritable[0].Store(false)
			<-transaction
			time.Sleep(time.Second)
		})
	}
}

func TestErrorsNameFullDisksThatPreventAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, 0, 0).servesExec()
		f.disksFull.Store(true)
		f.orphan(0)
		for _, got := range []string{f.client(1).do("GET k"), f.exec(1, "GET k")} {
			if !strings.HasPrefix(got, "-CLUSTERDOWN") || !strings.Contains(got, "disk space") {
				t.Errorf("a read returns %q", got)
			}
		}
	})
}
