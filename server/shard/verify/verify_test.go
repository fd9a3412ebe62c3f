package verify_test

import (
	"cmp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/shardtest"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/verify"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

func TestReplicaIsResyncedOnlyIfMajorityDisagrees(t *testing.T) {
	for name, c := range map[string]struct {
		values   []string // of A, B and C; a node without one does not reply, and asterisks select a mirror mark
		state    string
		resynced cluster.NodeID
	}{
		"equal":             {[]string{"x", "x", "x"}, verify.Same, ""},
		"follower differs":  {[]string{"x", "x", "y"}, verify.Differs, shardtest.C},
		"leader differs":    {[]string{"y", "x", "x"}, verify.Differs, shardtest.A},
		"no majority":       {[]string{"x", "y", "z"}, verify.Differs, ""},
		"only marks differ": {[]string{"x", "x*", "x**"}, verify.Differs, shardtest.B},
		"unreachable":       {[]string{"x", "x"}, verify.Unfinished, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes, verifier := newNodes(t, c.values)
				result := shardtest.Go(func() []verify.Verification { return verifier.VerifyAll(t.Context()) })
				nodes[0].Commit(0, wire.KindDigest, nodes[1:]...)
				time.Sleep(time.Second) // checksums are computed in the background
				for _, n := range nodes {
					nodes[0].Deliver(n.Messages(host.CastDigest)...)
				}
				partitions := <-result
				shardtest.Equal(t, partitions[0].State, c.state)
				shardtest.Equal(t, partitions[1].State, verify.Unfinished)
				for _, n := range nodes[1:] {
					if n.Cluster.ID() == c.resynced || n == nodes[len(nodes)-1] {
						n.Deliver(nodes[0].Messages(host.CastDiffers)...)
					}
				}
				for _, n := range nodes {
					shardtest.Equal(t, n.Cluster.Resyncs.Load() > 0, n.Cluster.ID() == c.resynced)
				}
			})
		})
	}
}

// newNodes returns nodes that each have one of the values in partition 0, and the verifier of its leader.
// Partition 1 has no leader.
func newNodes(t *testing.T, values []string) (nodes []*shardtest.Node, leader *verify.Verifier) {
	for i, id := range []cluster.NodeID{shardtest.A, shardtest.B, shardtest.C}[:len(values)] {
		n := shardtest.New(t, id)
		shardtest.Elect(0, id, n)
		n.Write("SET b " + values[i][:1])
		n.Host.Keyspace.View().SetMark([]byte("b"), store.Mark{Order: uint64(len(values[i]))}, 0)
		shardtest.Elect(0, shardtest.A, n)
		shardtest.Elect(1, "", n)
		v := verify.New(n.Host, n.Leaders, n.Replicas)
		v.Join()
		t.Cleanup(v.Close)
		nodes, leader = append(nodes, n), cmp.Or(leader, v)
	}
	return nodes, leader
}
