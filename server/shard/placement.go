package shard

import (
	"time"

	"github.com/cachedserver/cached/cluster"
)

// leaderPlacer is a Cluster that gathers the leaders of partitions that transactions use together.
// See cluster.Node for the methods.
type leaderPlacer interface {
	NoteTransaction(partitions []int)
	Gather(partitions []int) bool
	AwaitGathered(p int)
	CanShareLeader(partitions []int) bool
	NoteCost(w cluster.Workload, partitions int, took time.Duration)
}

var _ leaderPlacer = (*cluster.Node)(nil)

func lockedPartitions(home int, others []*heldPartition) []int {
	list := append(make([]int, 0, 1+len(others)), home)
	for _, h := range others {
		list = append(list, h.p)
	}
	return list
}
