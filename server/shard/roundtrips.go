package shard

import (
	"errors"

	"github.com/cachedserver/cached/server/shard/host"
)

// maxRoundTrips is how many round trips a transaction may make while it holds locks, in addition to one
// per partition, before it asks for its leaders to be gathered. The limit doubles after each refusal.
const maxRoundTrips = 64

// roundTrips is a coordinator's account of its messages to other partitions.
type roundTrips struct {
	count     int
	asked     int  // how often the cluster was asked to gather the leaders
	gathering bool // it has agreed, and the attempt was aborted
}

// limitRoundTrips aborts an attempt that has made too many round trips, if the cluster agrees to gather
// its leaders. A transaction with guards continues, because a leader change would break them.
func (co *coordinator) limitRoundTrips() {
	trips := &co.trips
	if trips.count <= maxRoundTrips<<trips.asked+len(co.held) || co.guarded || co.failed() {
		return
	}
	trips.asked++
	placer, ok := co.log.host.Cluster.(host.LeaderPlacer)
	if !ok {
		return
	}
	list := lockedPartitions(co.id.Home, co.held)
	if !co.turn.yield(func() { trips.gathering = placer.Gather(list) }) {
		co.lose()
	} else if trips.gathering {
		co.err = host.ErrNotLogged
	}
}

// awaitGathering waits for the leaders to move if limitRoundTrips has aborted the attempt, which ended with
// err and must hold no locks. If it returns true, the transaction must be retried on the home's new leader.
func (co *coordinator) awaitGathering(err error) bool {
	if !co.trips.gathering || !errors.Is(err, host.ErrNotLogged) {
		return false
	}
	co.log.host.Cluster.(host.LeaderPlacer).AwaitGathered(co.id.Home)
	return true
}

func lockedPartitions(home int, others []*heldPartition) []int {
	list := append(make([]int, 0, 1+len(others)), home)
	for _, h := range others {
		list = append(list, h.p)
	}
	return list
}
