package shard_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/layout"
)

const roundTrip = 10 * time.Millisecond

// evicting runs a test on three nodes with a policy, and a partition whose keys {k}0 to {k}9 have a TTL, the first being the coldest.
func evicting(t *testing.T, policy string, test func(t *testing.T, f *fake, leader *node, p int)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3, roundTrip)
		for _, n := range f.nodes {
			if err := n.ks.SetPolicy(policy); err != nil {
				t.Fatal(err)
			}
		}
		for i := range 10 {
			f.client(0).do(fmt.Sprintf("SET {k}%d v EX 1000", i))
		}
		p := layout.New(parts).Of([]byte("k"))
		f.move(p, 0)
		test(t, f, f.nodes[0], p)
	})
}

// lacks checks that all replicas have all keys but those with these numbers.
func (f *fake) lacks(t *testing.T, p int, gone ...int) {
	t.Helper()
	f.settle()
	for _, n := range f.nodes {
		if got := n.ks.PartitionKeys(p); got != 10-len(gone) {
			t.Errorf("%s has %d keys, want %d", n.id, got, 10-len(gone))
		}
	}
	for _, i := range gone {
		if got := f.client(0).do(fmt.Sprint("EXISTS {k}", i)); got != ":0" {
			t.Errorf("{k}%d is still there", i)
		}
	}
}

func TestAVictimIsReadAtOnceUntilItsEvictionIsCommitted(t *testing.T) {
	evicting(t, "allkeys-lru", func(t *testing.T, f *fake, leader *node, p int) {
		first, second := leader.log.Evict(p, 1), leader.log.Evict(p, 1)
		time.Sleep(roundTrip / 2)
		begun := time.Now()
		if got := f.client(0).do("GET {k}0"); got != "$1 v" || time.Since(begun) > 0 {
			t.Errorf("GET: %s after %s", got, time.Since(begun))
		}
		if n := len(f.logs[p]); n != 1 {
			t.Errorf("%d entries are in flight behind the first, want 1", n)
		}
		<-first
		<-second
		f.lacks(t, p, 0, 1)
	})
}

// TestAKeyThatLosesItsTTLInFlightIsNoVictim of a policy for keys with a TTL.
func TestAKeyThatLosesItsTTLInFlightIsNoVictim(t *testing.T) {
	evicting(t, "volatile-lru", func(t *testing.T, f *fake, leader *node, p int) {
		go f.client(0).do("PERSIST {k}0")
		time.Sleep(roundTrip / 2)
		<-leader.log.Evict(p, 1)
		f.lacks(t, p, 1)
	})
}

// TestNoVictimIsChosenWhileDatabasesAreSwapped: its name would be that of another key, which has no TTL.
func TestNoVictimIsChosenWhileDatabasesAreSwapped(t *testing.T) {
	evicting(t, "volatile-lru", func(t *testing.T, f *fake, leader *node, p int) {
		other := f.client(0)
		other.call.DB.Select(1)
		other.do("SET {k}0 stays")
		leader.log.ProposeIn(p, "SWAPDB", "0", "1")
		time.Sleep(roundTrip / 2)
		<-leader.log.Evict(p, 1)
		if got := f.client(0).do("GET {k}0"); got != "$5 stays" {
			t.Errorf("the key without a TTL: %s", got)
		}
		if got := other.do("EXISTS {k}0"); got != ":0" {
			t.Error("the coldest key is still there")
		}
	})
}

func TestVictimsOfAnEvictionThatFailsAreEvictedLater(t *testing.T) {
	evicting(t, "allkeys-lru", func(t *testing.T, f *fake, leader *node, p int) {
		ended := leader.log.Evict(p, 1<<20)
		time.Sleep(roundTrip / 2)
		f.move(p, 1)
		<-ended
		f.lacks(t, p)
		f.move(p, 0)
		<-leader.log.Evict(p, 1<<20)
		f.lacks(t, p, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9)
	})
}

// TestAllReplicasEvictWhatCommandsDoNotSee: a lease that nobody has filled takes memory, too.
func TestAllReplicasEvictWhatCommandsDoNotSee(t *testing.T) {
	evicting(t, "allkeys-lru", func(t *testing.T, f *fake, leader *node, p int) {
		f.client(0).do("LEASE {k}hidden")
		if n := leader.ks.PartitionKeys(p); n != 11 {
			t.Fatalf("%d entries, want 11", n)
		}
		<-leader.log.Evict(p, 1<<20)
		f.lacks(t, p, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9)
	})
}

func TestPolicyChangeCancelsAPlannedEviction(t *testing.T) {
	evicting(t, "volatile-lru", func(t *testing.T, f *fake, leader *node, p int) {
		<-leader.log.EvictAfter(p, 1, func() {
			if err := leader.ks.SetPolicy("allkeys-lru"); err != nil {
				t.Error(err)
			}
		})
		f.lacks(t, p)
	})
}
