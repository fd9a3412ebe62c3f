package batch

import (
	"sync/atomic"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// checkQuotas refuses a script's first write if it does not fit into a quota. Its later writes may use a margin.
//
// A script that starts within the margin may run past its end, and no script may grow the data after that. A worker
// therefore stops taking jobs, instead of running each one and failing to store its result.
//
// A cluster rolls a refused script back. A standalone node cannot, and must not stop it halfway. It lets the script
// finish, and from then on refuses its first write while the margin is used up.
func (h *scriptHost) checkQuotas(cmd *command.Command, args [][]byte) error {
	db := h.call.DB.Index()
	if !cmd.Is(command.Write) {
		return nil
	}

	if h.changes == 0 {
		h.overdraft = h.tx.Overdraft(db, cmd, args, true)
		if h.overdraft.Used > h.overdraft.Margin && h.overdraws().Load() {
			return h.refuseForQuota(h.overdraft.Prefix)
		}
		return h.tx.AdmitQuotas(db, cmd, args)
	}

	// Moves need no room, so that workers can drain a full queue.
	if !cmd.Is(command.DenyOOM) || engine.MovesData(cmd) {
		return nil
	}

	now := h.tx.Overdraft(db, cmd, args, false)
	limit := 2 * now.Margin
	if start := h.overdraft; start.Prefix == now.Prefix && start.Used > start.Margin {
		limit = start.Used
	}

	switch {
	case now.Prefix == "" || now.Used+engine.NeedOf(args) <= limit:
		return nil
	case !h.tx.Speculative():
		h.overdraws().Store(true)
		return nil
	}

	err := h.refuseForQuota(now.Prefix)
	h.tx.Refuse(err)
	return err
}

func (h *scriptHost) refuseForQuota(prefix string) error {
	h.runner.srv.o.Keyspace.Refused(prefix)
	return protocol.PrefixFull(prefix)
}

// overdraws returns the record of whether the script has ever written beyond the margin of a quota.
func (h *scriptHost) overdraws() *atomic.Bool {
	if h.function != nil {
		return &h.function.Overdraws
	}
	return &h.script.Overdraws
}
