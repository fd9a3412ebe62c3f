package session

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/stats"
)

// measured is what is known of a call before it runs, while somebody wants to know what the commands of each slot or
// key take: cluster-slot-stats-enabled, HOTKEYS START.
type measured struct {
	slot   int // -1: it has none, or nobody asks
	size   int // of the request
	ns     int64
	bySlot bool
	hot    *stats.HotSession // nil: there is none
	keys   [][]byte          // copies, for hot
}

// measures tells whether calls are to be measured in this iteration.
func (srv *Service) measures(now int64) bool {
	return srv.stats.CountSlots() || srv.hotKeys.Session() != nil && srv.hotKeys.Session().Active(now)
}

// measure notes a call before it runs: EXEC forgets its commands then.
func (s *session) measure(l *execContext, cmd *command.Command, args [][]byte) {
	slot, _ := s.slotOf(cmd, args) // of keys of several slots, the first key's
	m := measured{slot: slot, size: request.Size(args), bySlot: s.srv.stats.CountSlots()}
	if h := s.srv.hotKeys.Session(); h.Active(l.call.Now) {
		m.hot, m.keys = h, request.CopyArgs(cmd.KeysOf(args, nil))
	}
	l.measured = m
}

// done enters the call, whose reply has so many bytes, in the figures.
func (m *measured) done(shard *stats.Shard, reply int) {
	if m.slot < 0 {
		return
	}
	use := stats.SlotUse{Nanos: uint64(max(m.ns, 0)), In: uint64(m.size), Out: uint64(reply)}
	if m.bySlot {
		shard.RecordSlot(m.slot, use)
	}
	if len(m.keys) > 0 {
		m.hot.Note(m.keys, m.slot, use)
	}
}
