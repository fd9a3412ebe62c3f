package batch

import (
	"math"
	"sync/atomic"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// checkQuotas refuses a script's first write if it does not fit into a quota, and its later writes beyond a margin.
//
// A cluster rolls such a script back. A standalone node cannot, and must not stop it halfway. It lets the script finish,
// and from then on refuses its first write while the margin is used up.
func (h *scriptHost) checkQuotas(cmd *command.Command, args [][]byte) error {
	db := h.call.DB.Index()
	if !cmd.Is(command.Write) {
		return nil
	}

	if h.changes == 0 {
		refusedBytes := h.overdrewWith().Load()
		prefix := h.tx.OverdrawnQuota(db, cmd, args, int64(refusedBytes), true)
		if prefix != "" && refusedBytes > 0 {
			return h.refuseForQuota(prefix)
		}
		return h.tx.AdmitQuotas(db, cmd, args)
	}

	// Moves need no room, so that workers can drain a full queue.
	if !cmd.Is(command.DenyOOM) || engine.MovesData(cmd) {
		return nil
	}

	bytes := engine.NeedOf(args)
	prefix := h.tx.OverdrawnQuota(db, cmd, args, bytes, false)
	switch {
	case prefix == "":
		return nil
	case !h.tx.Speculative():
		h.overdrewWith().Store(int32(min(bytes, math.MaxInt32)))
		return nil
	}

	err := h.refuseForQuota(prefix)
	h.tx.Refuse(err)
	return err
}

func (h *scriptHost) refuseForQuota(prefix string) error {
	h.runner.srv.o.Keyspace.Refused(prefix)
	return protocol.PrefixFull(prefix)
}

// overdrewWith returns the record of the script's last write beyond the margin of a quota.
func (h *scriptHost) overdrewWith() *atomic.Int32 {
	if h.function != nil {
		return &h.function.OverdrewWith
	}
	return &h.script.OverdrewWith
}
