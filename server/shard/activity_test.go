package shard_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestClientsAreActiveWhereverTheirRequestsCauseWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3, 0)
		for p := range parts {
			f.move(p, 0)
		}
		for _, c := range []struct {
			command []string
			want    [3]bool
		}{
			{nil, [3]bool{}},
			{[]string{"GET", "k"}, [3]bool{true, true, false}},
			{[]string{"SET", "k", "v"}, [3]bool{true, true, true}},
			{nil, [3]bool{}},
		} {
			time.Sleep(2 * time.Second)
			if c.command != nil {
				f.client(1).do(c.command...)
			}
			synctest.Sleep(100 * time.Millisecond)
			for i, n := range f.nodes {
				if got := n.log.ClientsActive(); got != c.want[i] {
					t.Errorf("after %v, node %d reports active clients: %v", c.command, i, got)
				}
			}
		}
	})
}

func TestSnapshotWithManyCopiesIsUrgent(t *testing.T) {
	f, keys := newFake(t, 1, 0), []string{}
	c := f.client(0)
	for i := range 64 {
		keys = append(keys, "{a}"+strings.Repeat("k", i))
		c.do("SET", keys[i], strings.Repeat("v", 32<<10))
	}
	var snapshots []interface{ Urgent() bool }
	for p := range parts {
		s, err := f.nodes[0].log.Snapshot(p)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		snapshots = append(snapshots, s.(interface{ Urgent() bool }))
	}
	urgent := func() (n int) {
		for _, s := range snapshots {
			if s.Urgent() {
				n++
			}
		}
		return n
	}
	if n := urgent(); n != 0 {
		t.Errorf("%d snapshots are urgent before any write", n)
	}
	for _, key := range keys {
		c.do("SET", key, "new")
	}
	if n := urgent(); n != 1 {
		t.Errorf("%d snapshots are urgent after 2 MiB of one partition were overwritten", n)
	}
}
