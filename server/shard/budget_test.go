package shard_test

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
)

func TestLeaderAloneDecidesWhetherWriteFits(t *testing.T) {
	f := newFake(t, 3, 0)
	leader := f.leader(layout.New(parts).Of([]byte("a")))
	leader.ks.SetMaxMemory(64 << 20) // the followers have no limit
	for i := range f.nodes {
		c := f.client(i)
		c.do("SADD", "{a}set", strings.Repeat("x", 100_000))
		for _, line := range []string{"SETRANGE a 100000000 x", "SETBIT a 800000000 1", "SRANDMEMBER {a}set -1000"} {
			if c.n == leader {
				c.call.Budget.Node = leader.ks
			}
			if got := c.do(line); !strings.HasPrefix(got, "-OOM ") || !strings.Contains(got, " bytes") {
				t.Errorf("node %d: %s: %.80s", i, line, got)
			}
		}
	}
	for i, n := range f.nodes {
		if keys := n.ks.Memory().Keys; keys != 1 {
			t.Errorf("node %d has %d keys, want 1", i, keys)
		}
	}
}

func TestLeaderLimitsWorkingMemoryOfDeletion(t *testing.T) {
	f := newFake(t, 3, 0)
	f.client(0).do("JSON.SET", "a", "$", "[0"+strings.Repeat(",0", 99_999)+"]")
	f.leader(layout.New(parts).Of([]byte("a"))).ks.SetMaxMemory(8 << 20)
	for i := range f.nodes {
		if got := f.client(i).do("JSON.DEL a $[*]"); !strings.HasPrefix(got, "-OOM ") {
			t.Errorf("node %d: %.80s", i, got)
		}
	}
}
