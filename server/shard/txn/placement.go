package txn

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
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
	if trips.count <= maxRoundTrips<<trips.asked+len(co.held) || co.group[0].guarded || co.failed() {
		return
	}
	trips.asked++
	placer, ok := co.manager.host.Cluster.(host.LeaderPlacer)
	if !ok {
		return
	}
	if co.yield(func() { trips.gathering = placer.Gather(co.partitions()) }) && trips.gathering {
		co.err = host.ErrNotLogged
	}
}

// awaitGathering waits for the leaders to move if limitRoundTrips has aborted the attempt, which ended with
// err and must hold no locks. If it returns true, the transaction must be retried on the home's new leader.
func (co *coordinator) awaitGathering(err error) bool {
	if !co.trips.gathering || !errors.Is(err, host.ErrNotLogged) {
		return false
	}
	co.manager.host.Cluster.(host.LeaderPlacer).AwaitGathered(co.id.Home)
	return true
}

// maxQueueNames is how many keys of a blocking command identify its workload.
const maxQueueNames = 3

// noteWorkload reports the cost of a finished attempt if no node can lead all of its partitions.
func (co *coordinator) noteWorkload(began time.Time) {
	m, t := co.manager, co.batch
	placer, ok := m.host.Cluster.(host.LeaderPlacer)
	if !ok || co.group[0].local && !m.findsKeys(t) {
		return
	}
	list := co.layout().OfKeys(t.Keys)
	if m.findsKeys(t) || co.group[0].guarded {
		list = co.partitions()
	}
	switch {
	case len(list) < 2:
	case !placer.CanShareLeader(list):
		w := workloadOf(t)
		w.Cache = co.layout().Kind() == layout.Cache
		placer.NoteCost(w, len(list), time.Since(began))
	case co.group[0].co.grouped() || !slices.Contains(list, co.id.Home):
		placer.NoteTransaction(list) // CountLinks has included partitions that only the group needs
	}
}

func workloadOf(t *engine.Batch) cluster.Workload {
	switch cmd := t.Command; {
	case cmd == nil:
		return cluster.Workload{Kind: "command", Name: "EXEC"}
	case strings.HasPrefix(cmd.Name, "FCALL"):
		return cluster.Workload{Kind: "function", Name: t.Script}
	case t.Script != "":
		return cluster.Workload{Kind: "script", Name: t.Script}
	case cmd.Is(command.Blocking):
		return cluster.Workload{Kind: "queue", Name: cmd.Name, Keys: queueNames(t.Keys)}
	}
	return cluster.Workload{Kind: "command", Name: t.Command.FullName()}
}

// queueNames sorts the keys, because workers such as Sidekiq shuffle them for each call.
func queueNames(keys [][]byte) string {
	names := make([]string, len(keys))
	for i, key := range keys {
		names[i] = fmt.Sprintf("%.64q", key)
	}
	if slices.Sort(names); len(names) > maxQueueNames {
		names = append(names[:maxQueueNames], "...")
	}
	return strings.Join(names, " ")
}
