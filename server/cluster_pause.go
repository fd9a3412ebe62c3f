package server

import (
	"encoding/binary"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/membership"
)

// In a cluster CLIENT PAUSE holds up the clients of all nodes, since any of them may write
// what the one writes that asks for it. On the cluster port it is about one node, as in Redis
// Cluster.
//
//	question: u8, which commands | milliseconds uvarint
//	answer:   empty

const (
	pauseNone uint8 = iota // the pause ends
	pauseWrites
	pauseAll
)

// pause begins or ends a pause here and, for a client of the plain port, on all nodes.
func (s *session) pause(c *engine.Call, what uint8, d time.Duration) {
	s.srv.pauseHere(what, d)
	if s.onClusterPort || s.execTx != nil || s.conn == nil || !s.srv.member.HasPeers() {
		c.Out.OK()
		return
	}
	question := binary.AppendUvarint([]byte{what}, uint64(d.Milliseconds()))
	s.putAside(c, func(out *protocol.Writer, _ func() bool) {
		s.srv.member.AskPeers(membership.CallPause, question, func([]byte) bool { return false })
		out.OK()
	})
}

func (srv *Server) pauseHere(what uint8, d time.Duration) {
	if what == pauseNone {
		srv.pauses.end()
		return
	}
	srv.pauses.begin(time.Now(), d, what == pauseAll)
}

func (srv *Server) servePause(_ cluster.NodeID, body []byte, reply func([]byte)) {
	r := pack.Reader{Rest: body}
	what, ms := r.Byte(), r.Uvarint()
	if !r.Bad {
		srv.pauseHere(what, time.Duration(ms)*time.Millisecond)
	}
	reply(nil)
}
