package shard

import (
	"testing"

	"github.com/cachedserver/cached/cluster"
)

func TestASilentNodesMemoryIsIgnored(t *testing.T) {
	r := memory{nodes: map[cluster.NodeID]*nodeMemory{"dead": {told: true, at: 1000, free: -1}, "here": {told: true, at: 4000, free: 5}}}
	r.forget(1000 + silent.Milliseconds())
	if len(r.nodes) != 2 {
		t.Error("it was heard just now")
	}
	r.forget(1001 + silent.Milliseconds())
	if r.nodes["dead"] != nil || r.nodes["here"] == nil {
		t.Errorf("left: %v", r.nodes)
	}
}

func TestAWordLacksWhatItsNodeHasNotApplied(t *testing.T) {
	for _, x := range []struct {
		name       string
		said, ours progress
		pending    int64
		want       int64
	}{
		{"it has all", progress{4, 200}, progress{4, 200}, 0, 20},
		{"the leader has not applied it either", progress{4, 200}, progress{4, 200}, 500, 510},
		{"it lacks a tenth of the entries", progress{4, 190}, progress{4, 200}, 0, 220},
		{"both", progress{4, 190}, progress{4, 200}, 500, 610},
		{"it lacks half of them", progress{4, 150}, progress{4, 200}, 0, 1000},
		{"it applied more while its word was on the way", progress{4, 202}, progress{4, 200}, 0, 1000},
		{"another number of partitions", progress{3, 200}, progress{4, 200}, 0, 1000},
		{"an older release", progress{}, progress{4, 200}, 0, 1000},
		{"leadership has moved since", progress{5, 200}, progress{5, 200}, 0, 1000},
		{"nothing came, and a follower hears of the last commit later", progress{4, 99}, progress{4, 100}, 0, 1000},
	} {
		r := nodeMemory{charged: 1000, ours: progress{4, 100}}
		if got := r.unseen(x.said, x.ours, x.pending); got != x.want {
			t.Errorf("%s: %d bytes stay charged, want %d", x.name, got, x.want)
		}
	}
}

func TestWhatWasDeletedCountsUntilAReportHasIt(t *testing.T) {
	for _, x := range []struct {
		name string
		said progress
		want int64
	}{
		{"it has what the leader had at the report before", progress{4, 100}, 700},
		{"it still lacks some of that", progress{4, 99}, 1000},
		{"leadership has moved since", progress{3, 80}, 700},
		{"an older release", progress{}, 700},
	} {
		r := nodeMemory{ours: progress{4, 100}, dataset: [2]int64{700, 1000}}
		if got := r.datasetBefore(x.said); got != x.want {
			t.Errorf("%s: %d bytes, want %d", x.name, got, x.want)
		}
	}
}
