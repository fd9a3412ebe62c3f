package scripting

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/membership"
)

// A script runs on the leader of its keys, so SCRIPT KILL and FUNCTION KILL ask every node of a cluster:
//
//	request: u8, 1 for FUNCTION KILL
//	reply:   the error text, or nothing if a script was killed

// kill kills the scripts, or the functions, that are running on this node.
func (s *Scheduler) kill(function bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := error(ErrNotBusy)
	for r := range s.running {
		switch {
		case !r.started.Load() && s.o.Clustered:
		case r.Function != function && r.Function:
			err = ErrBusyFunction
		case r.Function != function:
			err = protocol.ErrBusy
		case s.o.Clustered:
			r.Run.KillWriter()
			err = nil
		case !r.Run.Kill():
			return ErrUnkillable
		default:
			err = nil
		}
	}
	return err
}

// ServeKill handles another node's membership.CallKill request.
func (s *Scheduler) ServeKill(_ cluster.NodeID, body []byte, reply func([]byte)) {
	if err := s.kill(len(body) > 0 && body[0] == 1); err != nil {
		reply([]byte(err.Error()))
		return
	}
	reply(nil)
}

// killOnPeers asks the other nodes to kill their scripts. It returns nil if one did, and otherwise
// the most specific error. local is the error from this node.
func (s *Scheduler) killOnPeers(function bool, local error) error {
	request := []byte{0}
	if function {
		request[0] = 1
	}
	s.o.Member.AskPeers(membership.CallKill, request, func(answer []byte) (enough bool) {
		switch text := protocol.Error(answer); text {
		case "":
			local = nil
		case ErrNotBusy:
		default:
			local = text
		}
		return local == nil
	})
	return local
}
