package replica_test

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cachedserver/cached/internal/test/shardtest"
	"github.com/cachedserver/cached/server/shard/replica"
)

// needs returns the memory that partition 1 reserves for commands that are separated by semicolons.
func needs(n *shardtest.Node, lines string) int64 {
	var b replica.Request
	for line := range strings.SplitSeq(lines, ";") {
		b.Add(bytes.Fields([]byte(line)))
	}
	return replica.ForecastNeeds(n.Replicas[1], &b)
}

func TestNeedsIncludesSizeOfResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := shardtest.New(t, shardtest.A)
		n.Write("SETRANGE {a}source 1000000 x")
		n.Host.Keyspace.SetMaxMemory(64 << 20)
		for lines, want := range map[string]int64{
			"SET a v":              0,
			"SETRANGE a 2000000 x": 2e6,
			"SETRANGE a 2000000 x; SETBIT a 24000000 1":  3e6,
			"SETRANGE {a}source 999999 x":                0,
			"COPY {a}source a; BITOP NOT {a}b {a}source": 2e6,
			"SETRANGE a 500000000 x":                     0, // it is refused
		} {
			if got := needs(n, lines); got < want || got > want+1000 {
				t.Errorf("%s needs %d bytes, want about %d", lines, got, want)
			}
		}
	})
}

func TestNeedsIncludesSmallResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := shardtest.New(t, shardtest.A)
		shardtest.Equal(t, n.Host.Keyspace.SetPolicy("allkeys-lru"), nil)
		n.Host.Keyspace.SetMaxMemory(64 << 20)
		if got := needs(n, "SETRANGE a 9000 x; SETRANGE a 9999 x; SETBIT {a}b 80000 1"); got < 20_000 || got > 21_000 {
			t.Errorf("two values of 10 kB need %d bytes", got)
		}
	})
}
