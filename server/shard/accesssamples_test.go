package shard_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

// TestANewLeaderKeepsWhatWasRead: it has seen the writes only, and is told of reads.
func TestANewLeaderKeepsWhatWasRead(t *testing.T) {
	t.Parallel()
	f := newFake(t, 3, 0)
	for _, nd := range f.nodes {
		if err := nd.ks.SetPolicy("allkeys-lfu"); err != nil {
			t.Fatal(err)
		}
	}
	p := int(protocol.Slot([]byte("{a}"))) * parts / 16384
	f.move(p, 0)
	c := f.client(0)
	const keys, read = 60, 10
	for i := range keys {
		if got := c.do("SET", fmt.Sprint("{a}", i), "v"); got != "+OK" {
			t.Fatal(got)
		}
	}
	// heard is how many of the keys that are read a node thinks more of than of the others.
	heard := func(nd *node) (n int) {
		db := nd.ks.View()
		db.LockAll()
		defer db.Unlock()
		freq := func(i int) uint8 {
			v, _ := db.Peek(fmt.Append(nil, "{a}", i))
			f, _ := v.Freq()
			return f
		}
		for i := range read {
			if freq(i) > freq(keys-1) {
				n++
			}
		}
		return n
	}
	for end := time.Now().Add(30 * time.Second); heard(f.nodes[1]) < read || heard(f.nodes[2]) < read; {
		for i := range 20 * read {
			c.do("GET", fmt.Sprint("{a}", i%read))
		}
		if time.Now().After(end) {
			t.Fatalf("followers have heard of %d and %d of %d keys that are read", heard(f.nodes[1]), heard(f.nodes[2]), read)
		}
		time.Sleep(10 * time.Millisecond)
	}
	f.move(p, 1)
	db := f.nodes[1].ks.View()
	db.Begin(time.Now().UnixMilli(), false)
	db.LockAll()
	defer db.Unlock()
	left := map[string]bool{}
	for i := range keys {
		left[fmt.Sprint("{a}", i)] = true
	}
	for len(left) > read {
		if db.EvictIn(p, "", 1, 1, func(_ int, key []byte) { delete(left, string(key)) }) == 0 {
			t.Fatal("nothing can go")
		}
	}
	for i := range read {
		if !left[fmt.Sprint("{a}", i)] {
			t.Errorf("{a}%d went before what nobody has read", i)
		}
	}
}

func TestIdleTimeCountsFollowerReadsOfKeysThatCannotBeEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, 0, 0)
		const keys = 1000 // enough for collisions among the samples
		leader, follower := f.client(0), f.client(1)
		follower.call.Age = command.AnyAge
		for i := range keys {
			leader.do("SET", fmt.Sprint(i), "v")
		}
		time.Sleep(10*time.Second + 50*time.Millisecond)
		for i := range keys {
			follower.do("GET", fmt.Sprint(i))
		}
		time.Sleep(1500 * time.Millisecond)
		for i := range keys {
			expectNear(t, leader, fmt.Sprint("OBJECT IDLETIME ", i), 2)
		}
		f.nodes[0].clock.Advance(-2 * time.Second)
		expectNear(t, leader, "OBJECT IDLETIME 0", 0)
	})
}
