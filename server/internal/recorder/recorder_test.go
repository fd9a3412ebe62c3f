package recorder

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/stats"
	"github.com/cachedserver/cached/server/store"
)

func TestAnEpisodeHasABeginningAndAnEnd(t *testing.T) {
	var s episode
	at := time.Unix(1000, 0)
	for _, x := range []struct {
		after        time.Duration
		counter      uint64
		began, ended bool
		n            uint64
	}{
		{0, 0, false, false, 0}, {1, 5, true, false, 5}, {2, 9, false, false, 9}, {40, 9, false, false, 9}, {50, 10, false, false, 10},
		{111, 10, false, true, 10}, {200, 10, false, false, 10}, {201, 12, true, false, 2}, {202, 1, false, false, 1}, {203, 2, false, false, 2},
	} {
		began, ended, n := s.look(at.Add(x.after*time.Second), x.counter)
		if began != x.began || ended != x.ended || n != x.n {
			t.Errorf("after %d s: began %t, ended %t, %d; want %+v", x.after, began, ended, n, x)
		}
	}
}

func TestEventsNameNodes(t *testing.T) {
	leaders := func(version uint64, nodes []cluster.NodeInfo, ids ...cluster.NodeID) *cluster.Topology {
		topology := &cluster.Topology{Version: version, Nodes: nodes}
		for _, id := range ids {
			topology.Partitions = append(topology.Partitions, cluster.Partition{Leader: id})
		}
		return topology
	}
	up := func(id cluster.NodeID) cluster.NodeInfo { return cluster.NodeInfo{ID: id, Incarnation: 1, Alive: true} }
	down := cluster.NodeInfo{ID: "n1", Incarnation: 1}
	first := leaders(1, []cluster.NodeInfo{up("n1"), up("n2")}, "n1", "n1", "n2")
	lost := leaders(2, []cluster.NodeInfo{down, up("n2")}, "", "n2", "n2")
	whole := leaders(3, []cluster.NodeInfo{up("n2"), up("n3")}, "n3", "n2", "n2")
	for _, c := range []struct {
		was, now *cluster.Topology
		want     []string
	}{
		{nil, first, nil},
		{first, first, nil},
		{first, lost, []string{"n1 is unreachable"}},
		{lost, whole, []string{"n3 joined", "n1 left the cluster"}},
		{lost, first, []string{"n1 is reachable again"}},
	} {
		var events activity.Events
		noteTopology(&events, time.Now(), "n2", c.was, c.now, map[cluster.NodeID]bool{"n1": c.was == lost})
		var got []string
		for _, e := range events.List() {
			got = append(got, e.Text)
		}
		slices.Reverse(got)
		if !slices.Equal(got, c.want) {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}

type fakeNode struct {
	usage    info.Usage
	notReady error
}

func (n *fakeNode) Usage() *info.Usage                 { u := n.usage; return &u }
func (n *fakeNode) TakesClients() error                { return n.notReady }
func (*fakeNode) BlockedClients() int                  { return 0 }
func (*fakeNode) LargestClients(int) []activity.Client { return nil }

func TestRecordComputesRatesAndEvents(t *testing.T) {
	node := &fakeNode{usage: info.Usage{Time: time.Unix(1000, 0)}}
	r := New(Options{Node: node, Keyspace: new(store.Keyspace), Table: new(command.Table), Stats: stats.New(stats.Options{}), Member: new(membership.Membership)})
	r.Record()
	node.usage.Time, node.usage.Keyspace.EvictableHits, node.notReady = time.Unix(1002, 0), 10, errors.New("leaving")
	r.Record()
	if got := r.Last()[activity.Hits]; got != 5 {
		t.Errorf("%v hits per second, want 5", got)
	}
	if hits, _ := r.Lookups(); hits != 10 {
		t.Errorf("%d hits in total, want 10", hits)
	}
	if got := r.events.List()[0].Text; got != "this node is not ready: leaving" {
		t.Errorf("latest event: %q", got)
	}
}
