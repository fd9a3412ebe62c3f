package session

import (
	"slices"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
)

const errCatchingUp = protocol.Error("CLUSTERDOWN This node accepts writes to mirrored keys when its cluster is available and has caught up with the other regions; nothing was changed")

// checkCaughtUp makes a write to a mirrored key wait while this cluster may have an outdated value. See package mirroring.
func (s *session) checkCaughtUp(cmd *command.Command, args [][]byte) error {
	if s.caller.Forwarded() || s.batch.InMulti() && !s.srv.locals[cmd.ID()].exec {
		return nil
	}
	if s.srv.ks.Layout().KindIn(s.caller.DB()) == layout.Cache && !cmd.Is(command.Swaps) { // it sends no values
		return nil
	}
	if !slices.ContainsFunc(s.batch.CallsOf(new([1]request.Call), cmd, args), s.mayChangeMirrored) {
		return nil
	}
	if err := s.awaitBarrier(forJoining, s.srv.mirrors.Barrier().Wait(s.wake), cmd); err == errWait {
		return err
	}
	return errCatchingUp
}

// mayChangeMirrored reports whether a call may change a mirrored key, other than on behalf of a mirror.
func (s *session) mayChangeMirrored(q request.Call) bool {
	switch cmd, mirrored := q.Cmd, s.srv.mirrors.Holds; {
	case request.RunsScript(cmd): // it may use keys that it does not declare
		writes := s.srv.batches.FlagsOf(cmd, q.Args)&(command.Write|command.MayReplicate) != 0
		return writes && (len(cmd.KeysOf(q.Args, nil)) == 0 || slices.ContainsFunc(q.Args[2:], mirrored))
	case cmd.Is(command.Swaps), cmd.Name == "RM":
		return true
	default:
		return cmd.Is(command.Write) && cmd.Group != "mirror" && slices.ContainsFunc(cmd.KeysOf(q.Args, nil), mirrored)
	}
}
