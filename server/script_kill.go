package server

import (
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/membership"
)

// A script runs on the node that leads its keys, so SCRIPT KILL and FUNCTION KILL ask all
// nodes of a cluster:
//
//	question: u8, 1 for FUNCTION KILL
//	answer:   the text of the error; empty: a script was ended

// busyAfter is how long a script may take before others are refused; 0: for ever.
func (srv *Server) busyAfter() time.Duration {
	return srv.config.Duration("busy-reply-threshold", time.Millisecond)
}

func (srv *Server) serveKill(_ cluster.NodeID, body []byte, reply func([]byte)) {
	if err := srv.scripts.kill(len(body) > 0 && body[0] == 1); err != nil {
		reply([]byte(err.Error()))
		return
	}
	reply(nil)
}

// killElsewhere has the other nodes end their scripts. here is why this one has ended none;
// nil: another has.
func (srv *Server) killElsewhere(function bool, here error) error {
	question := []byte{0}
	if function {
		question[0] = 1
	}
	srv.member.AskPeers(membership.CallKill, question, func(answer []byte) (enough bool) {
		switch text := protocol.Error(answer); text {
		case "":
			here = nil
		case errNotBusy:
		default:
			here = text
		}
		return here == nil
	})
	return here
}
