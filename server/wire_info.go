package server

import (
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/stats"
)

const redisVersion = info.RedisVersion

func infoCommands() []local {
	return adminRows(info.Commands(), func(s *session) info.Handler { return info.Handler{Conn: infoConn{s}} })
}

func memoryCommands() []local {
	return adminRows(info.MemoryCommands(), func(s *session) info.MemoryHandler {
		return info.MemoryHandler{Keyspace: s.srv.ks, Node: infoConn{s}}
	})
}

// Info returns the INFO sections with the given names. "default" (or no name), "all" and
// "everything" name sets of sections. The metrics of the HTTP port are derived from the result.
func (srv *Server) Info(names ...string) []stats.Section {
	set := info.Select(names...)
	return srv.infoSnapshot(srv.usage(), infoRequest{sections: set}).Render(set)
}

// infoConn implements info.Conn.
type infoConn struct{ s *session }

func (c infoConn) Snapshot(set info.Sections, scripted bool) *info.Snapshot {
	srv := c.s.srv
	usage := &info.Usage{Time: time.Now(), Started: srv.started}
	if !scripted {
		usage = srv.usage()
	}
	return srv.infoSnapshot(usage, infoRequest{sections: set, client: c.s})
}

func (c infoConn) Reply(call *engine.Call, set info.Sections, write func(*protocol.Writer)) {
	if c.s.srv.mode.infoAsksPeers(infoRequest{sections: set, client: c.s}) && !c.s.onWorker() {
		c.s.putAside(forPeers, call, func(out *protocol.Writer, _ func() bool) { write(out) })
		return
	}
	write(call.Out)
}

func (c infoConn) Unlocked() info.Sections { return c.s.srv.mode.unlockedInfo() }

func (c infoConn) Footprint() *info.Footprint {
	srv := c.s.srv
	return &info.Footprint{
		Usage: *srv.usage(), Backlog: srv.replicas.BacklogBytes(), ClientBuffers: srv.clientBytes(), Connections: srv.net.Len(),
	}
}
