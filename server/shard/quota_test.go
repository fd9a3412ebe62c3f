package shard_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/command"
)

// TestAPrefixKeepsToItsQuotaOnAllReplicasWhileLeadersMove: what goes is chosen by leaders
// alone, only of that prefix, and the same everywhere.
func TestAPrefixKeepsToItsQuotaOnAllReplicasWhileLeadersMove(t *testing.T) {
	suite.Extended(t)
	synctest.Test(t, quotaHoldsWhileLeadersMove)
}

func quotaHoldsWhileLeadersMove(t *testing.T) {
	f := newFake(t, 3, 100*time.Microsecond)
	const quota, slack = parts * 4000, parts * 500 // evictions and writes in flight
	c := f.client(0)
	if got := c.do(fmt.Sprint("PREFIX SET page: QUOTA ", quota, " POLICY allkeys-lru")); got != "+OK" {
		t.Fatal(got)
	}
	for i := range 100 {
		c.do("SET", fmt.Sprint("other:", i), strings.Repeat("v", 100))
	}
	stop := make(chan struct{})
	var movers, load sync.WaitGroup
	movers.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			case <-time.After(5 * time.Millisecond):
				f.move(i%parts, (i*7)%3)
			}
		}
	})
	for g := range 3 {
		load.Go(func() {
			c := f.client(g)
			for i := range 700 {
				if got := c.do("SET", fmt.Sprint("page:", g, ":", i), strings.Repeat("v", 150)); got != "+OK" {
					t.Errorf("SET: %q", got)
				}
				if n := c.n.ks.PrefixUses()[0].Bytes; n > quota+slack {
					t.Errorf("the prefix holds %d bytes", n)
					return
				}
			}
		})
	}
	load.Wait()
	close(stop)
	movers.Wait()
	evicted := c.n.ks.PrefixUses()[0].Evicted
	if n := len(c.n.state(t)); n < 200 || n > 100+quota/190 || evicted < 1500 {
		t.Errorf("%d keys are left, %d evicted", n, evicted)
	}
	for i := range 100 {
		if got := c.do(fmt.Sprint("EXISTS other:", i)); got != ":1" {
			t.Fatalf("other:%d was evicted for the prefix: %s", i, got)
		}
	}
	f.agreeSoon(t)
}

// agreeSoon waits until all nodes have the same keys.
func (f *fake) agreeSoon(t *testing.T) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		a, b, c := f.nodes[0].state(t), f.nodes[1].state(t), f.nodes[2].state(t)
		if slices.Equal(a, b) && slices.Equal(b, c) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal("the replicas differ")
		}
	}
}

func TestAFullPrefixRefusesWritesOnAllReplicasAlike(t *testing.T) {
	synctest.Test(t, fullPrefixRefusesWrites)
}

func fullPrefixRefusesWrites(t *testing.T) {
	f := newFake(t, 3, 100*time.Microsecond)
	c := f.client(1)
	c.do("PREFIX SET s: QUOTA 1k POLICY noeviction")
	c.do("PREFIX SET v: QUOTA 1k POLICY volatile-lru")
	value := strings.Repeat("v", 400)
	for _, prefix := range []string{"s:", "v:"} {
		for i := range 2 {
			if got := c.do("SET", fmt.Sprint(prefix, "{x}", i), value); got != "+OK" {
				t.Fatal(got)
			}
		}
	}
	full := "-OOM the keys of the prefix 's:' have used up its quota."
	for words, want := range map[string]string{
		"SET s:{x}2 " + value:                        full,
		"MSET o:{x} 1 s:{x}2 " + value:               full,
		"SET s:{x}2 " + strings.Repeat(value, 3):     full,
		"DEL s:{x}9":                                 ":0",
		"SET s:{y} " + value:                         full, // another partition
		"SET v:{x}2 " + value:                        "-OOM the keys of the prefix 'v:' have used up its quota.",
		"COPY s:{x}0 o:{x}":                          ":1", // reads only of the prefix
		"MSET s:{x}3 " + value + " o:{z} 1":          "-UNKNOWNOUTCOME Some of the partitions applied the write and others refused it: " + full[1:],
		"MGET s:{x}2 v:{x}2":                         "*2 $-1 $-1",
		"PREFIX SET s: QUOTA 1m POLICY noeviction x": "-ERR syntax error",
	} {
		if got := c.do(words); !strings.HasPrefix(got, want) {
			t.Errorf("%.30s: %q, want %q", words, got, want)
		}
	}
	if n := f.leader(layout.New(parts).Of([]byte("x"))).ks.PrefixUses()[0].Refused; n < 4 {
		t.Errorf("%d refused", n)
	}
	if got := c.do("PREFIX SET s: QUOTA 1m POLICY noeviction"); got != "+OK" {
		t.Fatal(got)
	}
	if got := c.do("SET s:{x}2 " + value); got != "+OK" {
		t.Errorf("after the quota was raised: %s", got)
	}
	f.agreeSoon(t)
}

func TestALoweredQuotaTakesEffectWithoutAWrite(t *testing.T) {
	f := newFake(t, 3, 0)
	c := f.client(2)
	for i := range 400 {
		c.do("SET", fmt.Sprint("p:", i), strings.Repeat("v", 100))
	}
	c.do("PREFIX SET p: QUOTA 16k POLICY allkeys-lru")
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		if n := c.n.ks.PrefixUses()[0].Bytes; n <= 16<<10 {
			break
		} else if time.Now().After(deadline) {
			t.Fatalf("%d bytes are left", n)
		}
	}
	f.agreeSoon(t)
}

func TestReadsOfAPrefixAreOfItsLevel(t *testing.T) {
	f := newFake(t, 3, 0)
	key := "local:{x}"
	p := layout.New(parts).Of([]byte("x"))
	f.move(p, 0)
	away := f.client(1)
	away.do("PREFIX SET local: LEVEL local")
	away.do("PREFIX SET new: LEVEL linearizable")
	away.do("SET " + key + " 1")
	away.do("SET new:{x} 1")
	f.nodes[0].deaf.Store(true) // who asks the leader has no answer
	away.n.log.Lead(p, 9, false)
	here := func(age command.Age, chosen bool, words string) bool {
		away.call.Age, away.call.Chosen = age, chosen
		got := make(chan string, 1)
		go func() { got <- away.do(words) }()
		select {
		case g := <-got:
			return g != "" && !strings.HasPrefix(g, "-")
		case <-time.After(100 * time.Millisecond):
			f.nodes[0].deaf.Store(false)
			<-got
			f.nodes[0].deaf.Store(true)
			return false
		}
	}
	for _, c := range []struct {
		words  string
		age    command.Age
		chosen bool
		here   bool
	}{
		{"GET " + key, command.Newest, false, true},
		{"GET " + key, command.Newest, true, false},
		{"GET new:{x}", command.Newest, false, false},
		{"GET new:{x}", command.AnyAge, true, true},
		{"GET other:{x}", command.Newest, false, false},
		{"MGET " + key + " local:{x}2", command.Newest, false, true},
		{"MGET " + key + " other:{x}", command.Newest, false, false},
		{"LEASE " + key, command.Newest, false, true},
		{"LEASE " + key, command.Newest, true, false},
		{"LEASE local:{x}absent", command.Newest, false, false}, // it gives a lease, which the leader must know
	} {
		if got := here(c.age, c.chosen, c.words); got != c.here {
			t.Errorf("%s with age %d, chosen %v: answered here %v", c.words, c.age, c.chosen, got)
		}
	}
	f.nodes[0].deaf.Store(false)
}
