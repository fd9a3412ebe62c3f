package server

import (
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
)

// lostGuardsReply is the reply to a forwarded EXEC for which engine.Batch.Lost was set. It never reaches a client.
const lostGuardsReply = "-WATCHLOST\r\n"

// takeLostGuardsReply removes lostGuardsReply from out, and reports whether it was there.
func takeLostGuardsReply(out *protocol.Writer, mark int) bool {
	if reply, _ := out.Since(mark); string(reply) != lostGuardsReply {
		return false
	}
	out.Truncate(mark)
	return true
}

// abortExec ends an EXEC that its guards have stopped. lost means that the watched keys may be unchanged. Applications
// written for one Redis server take null as proof of a change, so they get the closed connection of a Redis failover.
func (s *session) abortExec(out *protocol.Writer, lost bool) {
	switch {
	case lost && s.remote != nil && s.srv.member.Supports(meta.FeatureRelease10):
		out.Raw([]byte(lostGuardsReply))
	case lost && s.remote == nil && !s.onClusterPort && !s.isSDK() && (s.srv.standalonePort() || s.srv.sentinel.Enabled()):
		s.set(closing)
	default:
		out.NullArray()
	}
}
