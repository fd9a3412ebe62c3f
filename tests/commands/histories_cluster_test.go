package commands

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/script"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestRandomHistoriesOnAClusterAgreeWithRedis is the short form of the histories for a
// node of a cluster of three: the one that leads least, so that most calls go away.
func TestRandomHistoriesOnAClusterAgreeWithRedis(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	bin, seed := redisAndSeed(t)
	theirs := peer.Run(t, peer.Redis(bin, append(slices.Clone(smallPacked), "--maxmemory", "256mb", "--maxmemory-policy", "noeviction")...)).Addr
	c := testcluster.RunInProcess(t, smallPacked...)
	ours := c.Nodes[harness.LeastLeading(c)].Addr()
	conn, err := clusterWorld(t, ours).Connect()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	known := commandsOf(t, ours)
	for _, f := range sessionFamilies() {
		if f.name == "transaction" {
			continue // its calls that touch all keys are refused
		}
		t.Run(f.name, func(t *testing.T) {
			shapes := f.known(t, known)
			w := &twins{t: t, readBack: readBack(known), addrs: map[string]string{"redis": theirs, "cached": ours},
				redis: dialWorld(t, "redis", theirs), ours: conn.(script.WireClient)}
			r := rand.New(rand.NewPCG(seed, 0))
			for range max(cmp.Or(*historyCount, 300)/30, 3) {
				w.proto = pick(r, "2", "3")
				if !w.agree(ofOneSlot(history(r, shapes, 1+r.IntN(*historyLength)))) {
					return
				}
			}
		})
	}
}

// ofOneSlot leaves out calls that a cluster refuses, for they touch databases as a whole
// or keys that they do not name.
func ofOneSlot(h [][]string) [][]string {
	return slices.DeleteFunc(h, func(args []string) bool {
		return args[0] == "SWAPDB" || args[0] == "SORT" || args[0] == "SORT_RO"
	})
}
