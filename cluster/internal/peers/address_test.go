package peers_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
)

// Release 0.5.0 saved the address that a name has on its own machine.
func TestAdvertisedNameOverridesGossipedAndSavedAddresses(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		a := nodetest.Start(t, cluster.Options{Partitions: 1, NodeID: "a"})
		nodetest.Eventually(t, time.Minute, "one node", nodetest.Formed(1, a))
		named := &meta.Node{ID: "b", Incarnation: 1, Lineage: 1, Host: "cache2", BusPort: 16379, Version: local.ProtocolVersion}
		if err := a.Metadata.CommitMeta(t.Context(), meta.Command{Kind: meta.Join, Node: named}); err != nil {
			t.Fatal(err)
		}
		book := a.Peers.BookWith("b", "127.0.1.1:16379")
		for incarnation := range uint64(3) {
			book.Gossiped("b", incarnation, "127.0.1.1:16379")
			if got := book.Lookup("b"); got != "cache2:16379" {
				t.Errorf("incarnation %d is dialed at %s", incarnation, got)
			}
		}
	})
}

// Two of five nodes cannot change the metadata, so it keeps the old address.
func TestNewAddressIsAnnouncedWithoutAMajority(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, cluster.Options{Partitions: 1})
		for _, id := range []string{"d", "e"} {
			all = append(all, nodetest.Start(t, cluster.Options{Partitions: 1, NodeID: id, Dir: t.TempDir(), Join: []string{all[0].Addr()}}))
		}
		nodetest.Eventually(t, time.Minute, "five voters", func() string {
			for _, n := range all {
				if voters, _ := n.Metadata.MetaMembers(); len(voters) != 5 {
					return fmt.Sprint(voters)
				}
			}
			return ""
		})
		for _, n := range all[1:] {
			nodetest.Network(t).Crash(n.ID())
			n.Close()
		}
		all[1].Opts.Advertise = "192.0.2.2"
		nodetest.Again(t, all[1], all[0])
		nodetest.Eventually(t, time.Minute, "the new address", func() string {
			if b, _ := all[0].Topology().Node("b"); b.Host != "192.0.2.2" {
				return "b is listed at " + b.Host
			}
			return ""
		})
	})
}

// A restarted node applies its old record before it joins again.
func TestRestartedNodeNeverListsItsOldAddress(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		a := nodetest.Start(t, cluster.Options{NodeID: "a", Dir: t.TempDir(), Partitions: 1, Replicas: 1})
		nodetest.Eventually(t, time.Minute, "the first start", nodetest.Formed(1, a))
		a.Close()
		a.Opts.Advertise = "192.0.2.1"
		a = nodetest.Start(t, a.Opts)
		a.OnTopology(func(view *cluster.Topology) {
			if self, ok := view.Node("a"); ok && self.Host != "192.0.2.1" {
				t.Errorf("the node lists itself at %s", self.Host)
			}
		})
		nodetest.Eventually(t, time.Minute, "the second start", nodetest.Formed(1, a))
	})
}

func TestStatusReportsAWrongAnnouncedAddress(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		a := nodetest.Start(t, cluster.Options{NodeID: "a", Dir: t.TempDir(), Partitions: 1, Replicas: 1, Advertise: "192.0.2.1"})
		nodetest.Eventually(t, time.Minute, "the note of a single node", func() string {
			if notes := fmt.Sprint(a.Status(t.Context()).Notes); !strings.Contains(notes, "node a announces 192.0.2.1") {
				return "the notes are " + notes
			}
			return ""
		})
		b := nodetest.Start(t, cluster.Options{NodeID: "b", Dir: t.TempDir(), Partitions: 1, Replicas: 1, Join: []string{a.Addr()}})
		actual, _, _ := net.SplitHostPort(a.Addr())
		for _, n := range []*nodetest.Peer{a, b} {
			nodetest.Eventually(t, time.Minute, "the status of "+n.ID(), func() string {
				s := n.Status(t.Context())
				if s.State == "ok" || !slices.ContainsFunc(s.Problems, func(p cluster.Problem) bool {
					return strings.Contains(p.What, "node a announces the address 192.0.2.1:") && strings.Contains(p.What, actual)
				}) {
					return fmt.Sprint(s.State, s.Problems)
				}
				return ""
			})
		}
	})
}

// TestANodeOfSeveralNamesKeepsItsConnections: it was dialled by one, says another of itself
// or none at all, and gossip tells a third.
func TestANodeOfSeveralNamesKeepsItsConnections(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	a := nodetest.Start(t, nodetest.Fast(cluster.Options{NodeID: "a"}))
	b := nodetest.Start(t, nodetest.Fast(cluster.Options{NodeID: "b", Join: []string{a.Addr()}}))
	nodetest.Eventually(t, 20*time.Second, "two nodes", nodetest.Formed(2, a, b))
	b.Proc.Bus().Handle(200, func(r bus.Request) {
		time.AfterFunc(100*time.Millisecond, func() { r.Reply(nil) })
	})
	_, port, _ := net.SplitHostPort(b.Addr()) //nolint:errcheck // the bus's own
	answered := make(chan error, 1)
	a.Proc.Bus().CallAsync("b", 200, nil, 5*time.Second, func(_ []byte, err error) { answered <- err })
	for _, name := range []string{b.Addr(), "", "localhost:" + port, ""} {
		a.Peers.Book().Heard("b", b.Incarnation(), name)
	}
	if err := <-answered; err != nil {
		t.Error(err)
	}
}
