package shard

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// No time can be committed in read-only mode, so keys expire by the leader's clock. An entry in flight has an earlier
// time, and may still renew its keys. Whether these have expired is unknown, so a read that depends on it fails.

// renewals are the keys that uncommitted writes may renew.
type renewals struct {
	sets       []*keySet // sorted
	incomplete bool      // an entry is not abandoned yet, so its keys are unknown
}

func (r renewals) has(key []byte) bool {
	return r.incomplete || slices.ContainsFunc(r.sets, func(s *keySet) bool { return s.has(key) })
}

// refusal returns the error for a read that found one of the keys expired.
func (r renewals) refusal() error {
	if r.incomplete {
		return host.ErrNotLogged // it is retried
	}
	return host.ErrLogFull
}

func (pt *partition) pendingRenewals() (r renewals) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	if x := pt.prepared.Load(); x != nil && x.view != viewOutcome {
		r.sets = append(r.sets, &x.keys)
	}
	for _, pr := range pt.inflight {
		if pr.renews != nil {
			r.sets = append(r.sets, pr.renews)
		} else if pr.plain || pr.effects {
			r.incomplete = true
		}
	}
	return r
}

// renewedBy returns the sorted keys that an entry may renew.
func (pt *partition) renewedBy(entry []byte) *keySet {
	e, keys := pt.ownEntry(entry), new(keySet)
	if e.Kind == wire.KindBatches {
		eachWrite(pt.log.host.Table, &e, func(cmd *command.Command, args [][]byte) {
			if cmd.HasKeys() && !overwrites(cmd, args) {
				keys.add(cmd, args)
			}
		})
	} else {
		keys.addEntry(pt.log.host.Table, &e)
	}
	slices.Sort(keys.hashes)
	return keys
}

// overwrites reports whether a call is a common write whose effect does not depend on the previous value.
func overwrites(cmd *command.Command, args [][]byte) bool {
	if cmd.Name == "SET" {
		return len(args) == 3 || len(args) == 5 && slices.Contains([]string{"EX", "PX", "EXAT", "PXAT"}, string(bytes.ToUpper(args[3])))
	}
	return slices.Contains([]string{"SETEX", "PSETEX", "MSET", "DEL", "UNLINK"}, cmd.Name)
}
