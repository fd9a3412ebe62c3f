package server

import (
	"github.com/cachedserver/cached/server/internal/changefeed"
	"github.com/cachedserver/cached/server/internal/scripting"
)

func (srv *Server) openFeeds() {
	o := changefeed.Options{
		Config: srv.config, Keyspace: srv.ks, Disk: srv.disk, Table: srv.table, Logger: srv.logger,
		Libraries: func() ([]byte, error) { return scripting.DumpLibraries(srv.scripts.Libraries()) },
		Room:      func() int64 { return srv.net.BacklogRoom(0) },
		Member:    &srv.member,
	}
	srv.mode.configureFeeds(&o)
	srv.feeds = changefeed.New(o)
}

func feedCommands() []local {
	return adminRows(changefeed.Commands(), func(s *session) changefeed.Handler {
		return changefeed.Handler{Source: s.srv.feeds, Replica: replicationConn{s}.Replica}
	})
}
