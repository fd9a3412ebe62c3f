package txn

import (
	"slices"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
)

// checkGuards sets Broken in a later member of a group if a key that it watches outside the home has changed.
// It returns false if the group must abort.
func (co *coordinator) checkGuards(x *attempt) bool {
	for _, s := range x.shares {
		check := func(tx *engine.Tx) {
			x.Batch.Broken = co.manager.replicas[s.p].HasStaleGuards(s.guards) || !tx.Intact(s.guards)
		}
		if len(s.guards) > 0 && !x.Batch.Broken && !co.within(co.heldAs(s.p), false, check) {
			return false
		}
	}
	return true
}

// renewGuards prepares a member's guards for another attempt, because its own writes may have broken them.
func (co *coordinator) renewGuards(x *attempt) {
	renewed := co.manager.renewedGuards(x.Batch.Guards) // those of the home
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

// renewedGuards returns a copy of local guards that ignores all changes so far.
func (m *Manager) renewedGuards(guards []engine.Guard) []engine.Guard {
	guards = slices.Clone(guards)
	for i := range guards {
		m.host.Engine.RenewGuard(&guards[i])
	}
	return guards
}

// renewGuardsCall names a call whose arguments are guards. It runs no command.
const renewGuardsCall = "~RENEW"

// renewGuards appends the result of a renewGuardsCall, which holds the renewed guards, to answer.
func (cr *callRunner) renewGuards(guards [][]byte, answer []byte) []byte {
	var renewed []byte
	for _, encoded := range guards {
		g := engine.ReadGuard(&pack.Reader{Rest: encoded})
		cr.host.Engine.RenewGuard(&g)
		renewed = g.Append(renewed)
	}
	return pack.AppendBytes(append(answer, 0), renewed) // 0 changes
}
