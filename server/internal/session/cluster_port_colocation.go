package session

import (
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
)

// The slot map does not show colocation rules. The leader of a colocated key's slot forwards commands to the key's
// owner, which is the leader of the last partition. The owner accepts them too, because its SCAN returns the key.

// servesAsOwner reports whether a command uses a colocated key that this node can serve from the last partition.
func (s clusterSession) servesAsOwner(slot int, cmd *command.Command, args [][]byte, need command.Flags) bool {
	shards := s.cluster.shards
	l := s.layout()
	if l.Rules() == nil || cmd.Is(command.PubSub) || !shards.Up() || shards.Leads(l.OfSlot(slot)) {
		return false
	}
	if _, refused := s.refused[slot]; refused { // it must not overtake the refused command
		return false
	}
	mayRead := s.age != command.Newest && need&command.Write == 0 && shards.MayRead(l.Last(), s.age)
	if !mayRead && !shards.Leads(l.Last()) {
		return false
	}
	colocated := func(q request.Call) bool { return slices.ContainsFunc(q.Cmd.KeysOf(q.Args, nil), l.Rules().Match) }
	if tx := s.batch.Transaction(); tx != nil && s.srv.locals[cmd.ID()].exec {
		return slices.ContainsFunc(tx.Calls(), colocated)
	}
	return colocated(request.Call{Cmd: cmd, Args: args})
}

// dividesSlot reports whether only some keys of a single-slot command are colocated.
func (m *clusterMode) dividesSlot(db int, cmd *command.Command, args [][]byte) bool {
	l := m.shards.Layout().In(db)
	if l.Rules() == nil || cmd.OneKey() != 0 {
		return false
	}
	keys := cmd.KeysOf(args, nil)
	return len(keys) > 1 && !l.Together(keys)
}
