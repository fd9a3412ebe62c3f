package shard_test

import (
	"bytes"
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

func TestNeedsIncludesSizeOfResult(t *testing.T) {
	f := newFake(t, 1, 0)
	n := f.nodes[0]
	f.client(0).do("SETRANGE {a}source 1000000 x")
	n.ks.SetMaxMemory(64 << 20)
	for lines, want := range map[string]int64{
		"SET a v":              0,
		"SETRANGE a 2000000 x": 2e6,
		"SETRANGE a 2000000 x; SETBIT a 24000000 1":  3e6,
		"SETRANGE {a}source 999999 x":                0,
		"COPY {a}source a; BITOP NOT {a}b {a}source": 2e6,
		"SETRANGE a 500000000 x":                     0, // it is refused
	} {
		var calls [][][]byte
		for line := range strings.SplitSeq(lines, ";") {
			calls = append(calls, bytes.Fields([]byte(line)))
		}
		if got := n.log.Needs(layout.New(parts).Of([]byte("a")), calls); got < want || got > want+1000 {
			t.Errorf("%s needs %d bytes, want about %d", lines, got, want)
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

func TestNeedsIncludesSmallResults(t *testing.T) {
	n := newFake(t, 1, 0).nodes[0]
	if err := n.ks.SetPolicy("allkeys-lru"); err != nil {
		t.Fatal(err)
	}
	n.ks.SetMaxMemory(64 << 20)
	var calls [][][]byte
	for _, line := range []string{"SETRANGE a 9000 x", "SETRANGE a 9999 x", "SETBIT {a}b 80000 1"} {
		calls = append(calls, bytes.Fields([]byte(line)))
	}
	if got := n.log.Needs(layout.New(parts).Of([]byte("a")), calls); got < 20_000 || got > 21_000 {
		t.Errorf("two values of 10 kB need %d bytes", got)
	}
}
