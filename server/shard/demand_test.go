package shard_test

import (
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/command"
)

func totalLoad(nodes ...*node) (sum meta.Load, links int) {
	for _, n := range nodes {
		traffic := n.log.TakeTraffic()
		links += len(traffic.Links)
		for _, l := range traffic.Loads {
			sum.Plain, sum.Routed, sum.Spanning = sum.Plain+l.Plain, sum.Routed+l.Routed, sum.Spanning+l.Spanning
		}
	}
	return sum, links
}

func TestRequestsAreCountedWhereTheyEnter(t *testing.T) {
	f, keys := newFake(t, 3, 0), keysApart(2)
	for i, entry := range f.nodes {
		c := f.client(i)
		c.do("SET", keys[0], "v")
		c.do("GET", keys[0])
		c.do("MGET", keys[0], keys[1], keys[0]) // once per partition
		c.call.Home = true
		c.do("GET", keys[0])
		c.call.Age, c.call.Chosen = command.Age(1000), true
		c.do("GET", keys[0])
		if got, _ := totalLoad(entry); got != (meta.Load{Plain: 4, Routed: 1}) {
			t.Errorf("node %d counted %+v", i, got)
		}
		if got, _ := totalLoad(f.nodes...); got != (meta.Load{}) {
			t.Errorf("requests to node %d were also counted as %+v", i, got)
		}
	}
}

// If transactions under one leader were not counted, their leaders would be spread again.
func TestTransactionsLinkPartitionsUnderAnyLeaders(t *testing.T) {
	f, keys := newFake(t, 3, 0).servesExec(), keysApart(2)
	for _, leaders := range []int{3, 1} {
		for p := range parts {
			f.move(p, p%leaders)
		}
		for i := range f.nodes {
			f.exec(i, "INCR "+keys[0], "INCR "+keys[1])
			if got, links := totalLoad(f.nodes...); got.Plain != 2 || got.Spanning < 2 || links == 0 {
				t.Errorf("%d leaders, node %d: counted %+v and %d links", leaders, i, got, links)
			}
		}
	}
}

func TestSampledCountsEstimateTheLoad(t *testing.T) {
	const requests = 30_000
	c := newFake(t, 1, 0).client(0)
	for range requests {
		c.look("GET", "k")
	}
	got := c.n.log.TakeTraffic()
	if n := got.Loads[0].Plain; got.Weight < 4 || n < requests*0.85 || n > requests*1.15 { // more than 10 standard deviations
		t.Errorf("counted %+v for %d requests", got, requests)
	}
}

func TestTransactionsAreCountedExactlyAmongSampledRequests(t *testing.T) {
	f, keys := newSingleLeaderFake(t)
	c := f.client(0)
	for range 10_000 {
		c.look("GET", keys[0])
	}
	for range 7 {
		f.exec(0, "INCR "+keys[0], "INCR "+keys[1])
	}
	if got := c.n.log.TakeTraffic(); got.Weight < 2 || len(got.Links) != 1 || got.Links[0].Count != 7 {
		t.Errorf("counted %+v for 7 transactions", got)
	}
}

func TestStreamingReportsOpenFeeds(t *testing.T) {
	n := newFake(t, 1, 0).nodes[0]
	s := subscribe(t, n)
	open := n.log.Streaming()
	n.log.Unsubscribe(0, s)
	if closed := n.log.Streaming(); !open || closed {
		t.Errorf("Streaming returns %t with a feed and %t without", open, closed)
	}
}
