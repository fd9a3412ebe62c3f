package replica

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
	sets       []*KeySet // sorted
	incomplete bool      // an entry is not abandoned yet, so its keys are unknown
}

func (rn renewals) has(key []byte) bool {
	return rn.incomplete || slices.ContainsFunc(rn.sets, func(s *KeySet) bool { return s.has(key) })
}

// refusal returns the error for a read that found one of the keys expired.
func (rn renewals) refusal() error {
	if rn.incomplete {
		return host.ErrNotLogged // it is retried
	}
	return host.ErrLogFull
}

func (r *Replica) pendingRenewals() (rn renewals) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if x := r.ledger.prepared.Load(); x != nil && x.view != viewOutcome {
		rn.sets = append(rn.sets, &x.keys)
	}
	for _, pr := range r.inflight {
		if pr.renews != nil {
			rn.sets = append(rn.sets, pr.renews)
		} else if pr.plain || pr.effects {
			rn.incomplete = true
		}
	}
	return rn
}

// renewedBy returns the sorted keys that an entry may renew.
func (r *Replica) renewedBy(entry []byte) *KeySet {
	e, keys := ownEntry(entry), new(KeySet)
	if e.Kind == wire.KindBatches {
		eachWrite(r.host.Table, &e, func(cmd *command.Command, args [][]byte) {
			if cmd.HasKeys() && !overwrites(cmd, args) {
				keys.Add(cmd, args)
			}
		})
	} else {
		keys.AddEntry(r.host.Table, &e)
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
