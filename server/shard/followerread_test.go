package shard_test

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/command"
)

func (n *node) Now() time.Duration   { return time.Since(epoch) }
func (n *node) Applied(p int) uint64 { return n.applied[p].Load() }
func (n *node) Epoch(p int) uint64   { return 1 }

func (n *node) Recovering() bool { return n.fake.recovering.Load() }

func (n *node) Feature() uint32 { return cmp.Or(n.fake.feature.Load(), meta.OldestProtocol) }

var epoch = time.Now().Add(-time.Hour)

// stale has a client read with an age until it is answered at home, and returns what.
func (c *client) stale(age command.Age, p int, words ...string) (got string, home bool) {
	c.call.Age = age
	defer func() { c.call.Age = command.Newest }()
	home = c.n.log.MayRead(p, age)
	return c.do(words...), home
}

func TestABoundedReadIsAnsweredAtHomeOnceTheBoundIsProven(t *testing.T) {
	f := newFake(t, 3, 0)
	key := "k"
	p := layout.New(parts).Of([]byte(key))
	lead := p % 3
	f.client(lead).do("SET", key, "1")
	away := f.client((lead + 1) % 3)
	if got, home := away.stale(10_000, p, "GET", key); got != "$1 1" || home {
		t.Errorf("before anything is proven: %q, at home %v", got, home)
	}
	until(t, "the leader's answer", func() bool { return away.n.log.MayRead(p, 10_000) })
	if got, home := away.stale(10_000, p, "GET", key); got != "$1 1" || !home {
		t.Errorf("with a proof: %q, at home %v", got, home)
	}
	// What this node has not applied yet is not hidden by an older proof.
	away.n.applied[p].Store(0)
	if away.n.log.MayRead(p, 10_000) {
		t.Error("it may read though it lacks what the leader had")
	}
	away.n.applied[p].Store(1)
	if err := away.n.log.Restore(p, strings.NewReader("no snapshot")); err == nil {
		t.Fatal("restored from rubbish")
	}
	if away.n.log.MayRead(p, command.AnyAge) {
		t.Error("it may read a state that is not whole")
	}
	if got, _ := away.stale(command.AnyAge, p, "GET", key); got != "$1 1" {
		t.Errorf("and the leader is not asked: %q", got)
	}
}

func TestHomeCommandsReadLedPartitions(t *testing.T) {
	f := newFake(t, 3, 0)
	for i := range 300 {
		f.client(i%3).do("SET", fmt.Sprint("key", i), "x")
	}
	sum, seen := 0, map[string]bool{}
	for i := range 3 {
		c := f.client(i)
		c.call.Home = true
		n, _ := strconv.Atoi(strings.TrimPrefix(c.do("DBSIZE"), ":"))
		sum += n
		for cursor := "0"; ; {
			words := strings.Fields(c.do("SCAN", cursor, "COUNT", "7"))
			for _, w := range words[4:] {
				if strings.HasPrefix(w, "key") {
					seen[w] = true
				}
			}
			if cursor = words[2]; cursor == "0" {
				break
			}
		}
	}
	if sum != 300 || len(seen) != 300 {
		t.Errorf("%d keys counted, %d seen", sum, len(seen))
	}
}

// TestATagIsInvalidatedInEachPartition has one who is told of its node's keys alone invalidate a tag,
// which no client knows to ask of every node.
func TestATagIsInvalidatedInEachPartition(t *testing.T) {
	f := newFake(t, 3, 0)
	const keys = 60
	for i := range keys {
		f.client(i%3).do("LEASEFILL", fmt.Sprint("key", i), "*", "VALUE", "x", "TAGS", "1", "t")
	}
	c := f.client(0)
	c.call.Home = true
	if got := c.do("INVALIDATETAG", "t"); got != "+OK" {
		t.Fatalf("%q", got)
	}
	for i := range keys {
		if got := f.client(i%3).do("EXISTS", fmt.Sprint("key", i)); got != ":0" {
			t.Errorf("key%d is still there: %q", i, got)
		}
	}
	c.do("PREFIX", "SET", "key", "TTL", "1000")
	for i := range keys {
		f.client(i%3).do("LEASEFILL", fmt.Sprint("key", i), "*", "VALUE", "x")
		if got := f.client(i%3).do("PTTL", fmt.Sprint("key", i)); got == ":-1" {
			t.Errorf("key%d has no TTL: the prefix is not known there", i)
		}
	}
}

func until(t *testing.T, what string, is func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !is(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("no: ", what)
		}
	}
}

func (n *node) GrantReadLease(int, cluster.NodeID, uint64, uint64, func() bool) (cluster.ReadLease, bool) {
	return cluster.ReadLease{}, false
}
func (n *node) AnnounceTo(int, cluster.NodeID) {}
func (n *node) HasReadLeases(p int) bool       { return n.fake.leased[p].Load() }
func (n *node) WithoutReadLeases(f func())     { f() }
