package session

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/slots"
)

// standaloneMode is the mode of a node that applies every write immediately and evicts by itself.
type standaloneMode struct{ srv *Service }

func (*standaloneMode) flush() {}

func (m *standaloneMode) checkReplicas(bool) error {
	if !m.srv.isReplica() && !m.srv.replicas.Enough() {
		return errFewReplicas
	}
	return nil
}

func (*standaloneMode) checkDiskSpace(int, *command.Command, [][]byte, command.Flags) error {
	return nil
}

func (*standaloneMode) checkClusterPort(*session, *command.Command, [][]byte, command.Flags) error {
	return nil
}

func (*standaloneMode) waitsForOrder(*session, *execContext, *command.Command, [][]byte) bool {
	return false
}

func (*standaloneMode) checkQueueable(*command.Command) error           { return nil }
func (*standaloneMode) peerCongestion() *admit.Barrier                  { return nil }
func (*standaloneMode) sharded(*session) bool                           { return false }
func (*standaloneMode) spans(*session, *command.Command, [][]byte) bool { return false }
func (*standaloneMode) fullFor(*session, *command.Command) bool         { return false }
func (*standaloneMode) fullForScripts() bool                            { return false }

// forecast is needed because a transaction cannot unwind on a standalone node.
func (m *standaloneMode) forecast(s *session, c *engine.Call) (f command.Forecast) {
	queue := s.batch.Transaction().Calls()
	if len(queue) == 0 {
		return f
	}
	cmd, args := c.Cmd, c.Args
	c.Budget.BeginCall()
	for i, q := range queue {
		c.Cmd, c.Args = q.Cmd, q.Args
		m.srv.engine.Forecast(&f, c, i == 0)
	}
	if c.Cmd, c.Args = cmd, args; !f.Large() || f.Bytes <= c.Budget.Free() || !m.srv.ks.Evicts() {
		f.Bytes = 0
	}
	return f
}

func (*standaloneMode) hasOneLeader(int, [][]byte) bool { return true }

func (*standaloneMode) collect(*session, *execContext, *command.Command, [][]byte) bool {
	return false
}

func (*standaloneMode) coordinate(*session, *engine.Call) bool { return false }

func (*standaloneMode) slotView(slots.Viewer) *slots.View { return &slots.View{Me: -1} }

func (*standaloneMode) unlockedInfo() info.Sections {
	return info.SectionServer | info.SectionReplication
}
