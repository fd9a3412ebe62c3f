package shard

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
)

// maxQueueNames is how many keys of a blocking command identify its workload.
const maxQueueNames = 3

// noteWorkload reports the cost of a finished attempt if no node can lead all of its partitions.
func (co *coordinator) noteWorkload(began time.Time) {
	l, t := co.log, co.batch
	placer, ok := l.host.Cluster.(host.LeaderPlacer)
	if !ok || co.local && !l.findsKeys(t) {
		return
	}
	list := l.host.Layout().OfKeys(t.Keys)
	if l.findsKeys(t) || co.guarded {
		list = lockedPartitions(co.id.Home, co.held)
	}
	switch {
	case len(list) < 2:
	case !placer.CanShareLeader(list):
		placer.NoteCost(workloadOf(t), len(list), time.Since(began))
	case co.turn.grouped || !slices.Contains(list, co.id.Home):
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
