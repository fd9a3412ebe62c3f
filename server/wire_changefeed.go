package server

import (
	"github.com/cachedserver/cached/server/internal/changefeed"
	"github.com/cachedserver/cached/server/internal/scripting"
)

func (srv *Server) openFeeds() {
	srv.feeds = changefeed.New(changefeed.Options{
		Config: srv.config, Keyspace: srv.ks, Disk: srv.disk, Table: srv.table, Logger: srv.logger,
		Libraries: func() ([]byte, error) { return scripting.DumpLibraries(srv.scripts.Libraries()) },
		Shards:    srv.shards, Member: &srv.member, Metadata: srv.replicated,
	})
}

func feedCommands() []local {
	return adminRows(changefeed.Commands(), func(s *session) changefeed.Handler {
		return changefeed.Handler{Source: s.srv.feeds, Replica: replicationConn{s}.Replica}
	})
}
