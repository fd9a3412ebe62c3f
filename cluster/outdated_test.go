package cluster_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/meta"
)

// backdate rewrites the metadata log of a stopped node, as if all members had joined with an older protocol.
func backdate(t *testing.T, n *nodetest.Peer, protocol uint32) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	store, err := datadir.OpenMetaStore(filepath.Join(n.Opts.Dir, datadir.MetaFile), nil)
	check(err)
	defer store.Close()
	last, err := store.LastIndex()
	check(err)

	from, to := fmt.Appendf(nil, `"version":%d`, local.ProtocolVersion), fmt.Appendf(nil, `"version":%d`, protocol)
	entries := make([]*raft.Log, last)
	for i := range entries {
		e := new(raft.Log)
		check(store.GetLog(uint64(i+1), e))
		e.Data, entries[i] = bytes.ReplaceAll(e.Data, from, to), e
	}
	check(store.StoreLogs(entries))
}

// restartOutdated stops a cluster, backdates it, and starts all nodes but c. It checks that they wait for c.
func restartOutdated(t *testing.T, all []*nodetest.Peer, protocol uint32) {
	t.Helper()
	nodetest.SaveAndStop(t, all...)
	for _, n := range all {
		backdate(t, n, protocol)
		n.Opts.ReplicaPort, n.Opts.TLSPort = 8379, 9379
	}
	nodetest.RestartAll(t, all[:2])

	time.Sleep(30 * time.Second)
	for _, n := range all[:2] {
		if ready, why := n.Ready(); ready || !strings.Contains(why, "before "+meta.OldestRelease) {
			t.Fatalf("%s: ready is %t: %s", n.ID(), ready, why)
		}
		for p := range nodetest.SavedPartitions {
			if n.Toy.Get(p, "counter") != 0 || n.Topology().Partition(p).Leader != "" {
				t.Fatalf("%s has opened partition %d", n.ID(), p)
			}
		}
		s := n.Status(t.Context())
		problems := fmt.Sprint(s.Problems)
		if s.State != "down" || !strings.Contains(problems, "before "+meta.OldestRelease+": c") || !strings.Contains(problems, "remove --dead c") {
			t.Fatalf("%s is %s: %s", n.ID(), s.State, problems)
		}
	}
}

func TestOutdatedClusterServesItsKeysOnceNoMemberIsOld(t *testing.T) {
	endings := map[string]func(t *testing.T, all []*nodetest.Peer) []*nodetest.Peer{
		"returns": func(t *testing.T, all []*nodetest.Peer) []*nodetest.Peer {
			nodetest.RestartAll(t, all[2:])
			return all
		},
		"returns after another stop": func(t *testing.T, all []*nodetest.Peer) []*nodetest.Peer {
			nodetest.SaveAndStop(t, all[:2]...)
			nodetest.RestartAll(t, all)
			return all
		},
		"is removed": func(t *testing.T, all []*nodetest.Peer) []*nodetest.Peer {
			if err := all[0].Metadata.CommitMeta(t.Context(), meta.Command{Kind: meta.GiveUp, ID: "c"}); err != nil {
				t.Fatal(err)
			}
			return all[:2]
		},
	}
	for name, end := range endings {
		for _, protocol := range []uint32{meta.FeatureRelease6, meta.OldestProtocol - 1} {
			for _, durable := range []bool{true, false} {
				t.Run(fmt.Sprintf("last member %s/protocol=%d/durable=%t", name, protocol, durable), func(t *testing.T) {
					nodetest.Virtual(t, func(t *testing.T) {
						all := nodetest.SavingTrio(t, cluster.Options{Durable: durable})
						restartOutdated(t, all, protocol)

						all = end(t, all)
						nodetest.Eventually(t, 2*time.Minute, "the cluster serves", nodetest.Formed(len(all), all...))
						nodetest.WantCounter(t, all, 1)
						nodetest.Eventually(t, 20*time.Second, "the ports are announced", func() string {
							for _, member := range all[0].Topology().Nodes {
								if member.Alive && (member.ReplicaPort != 8379 || member.TLSPort != 9379) {
									return fmt.Sprintf("%+v", member)
								}
							}
							return ""
						})
					})
				})
			}
		}
	}
}

func TestJoinBeforeThePreviousReleaseIsRefusedWithTheUpgradeStep(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		a := nodetest.Start(t, cluster.Options{NodeID: "a", Partitions: 1})
		nodetest.Eventually(t, time.Minute, "one node", nodetest.Formed(1, a))

		var log bytes.Buffer
		old := nodetest.Start(t, cluster.Options{
			NodeID: "b", Partitions: 1, Join: []string{a.Addr()}, Protocol: meta.OldestProtocol - 1, Logger: slog.New(slog.NewTextHandler(&log, nil)),
		})
		time.Sleep(10 * time.Second)
		old.Close()

		if !strings.Contains(log.String(), "upgrade that node to "+meta.OldestRelease) {
			t.Errorf("the node's log lacks the upgrade step:\n%s", &log)
		}
		if a.Meta().Nodes["b"] != nil {
			t.Error("the node is a member")
		}
	})
}
