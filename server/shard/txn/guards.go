package txn

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
)

// checkGuards sets Broken in a later member of a group if a key that it watches outside the home has changed.
// It returns false if the group must abort.
func (co *coordinator) checkGuards(x *attempt) bool {
	for _, s := range x.shares {
		check := func(tx *engine.Tx) {
			if co.manager.replicas[s.p].HasStaleGuards(s.guards) {
				x.Batch.Broken, x.Batch.Lost = true, true
			} else {
				x.Batch.Broken, x.Batch.Lost = tx.CheckGuards(s.guards)
			}
		}
		if len(s.guards) > 0 && !x.Batch.Broken && !co.within(co.heldAs(s.p), false, check) {
			return false
		}
	}
	return true
}

// renewGuards prepares a member's guards for another attempt. Only participants up to 0.6.0 need that, because
// their rollbacks leave guards broken.
func (co *coordinator) renewGuards(x *attempt) {
	if co.manager.host.Supports(meta.FeatureRelease10) {
		return
	}
	renewed := slices.Clone(x.Batch.Guards) // those of the home
	for _, s := range x.shares {
		if len(s.guards) == 0 {
			continue
		}
		args := [][]byte{[]byte(renewGuardsCall)}
		for _, g := range s.guards {
			args = append(args, g.Append(nil))
		}
		_, reply := co.call(s.p, wire.TxCall{Args: args})
		for d := (pack.Reader{Rest: reply}); d.More() && !co.failed(); {
			renewed = append(renewed, engine.ReadGuard(&d))
		}
	}
	if !co.failed() {
		x.renewed = renewed
	}
}

// renewGuardsCall names a call whose arguments are guards. It runs no command.
const renewGuardsCall = "~RENEW"

// appendRenewed appends the result of a renewGuardsCall to answer. The guards are unchanged.
func appendRenewed(answer []byte, guards [][]byte) []byte {
	return pack.AppendBytes(append(answer, 0), slices.Concat(guards...)) // 0 changes
}
