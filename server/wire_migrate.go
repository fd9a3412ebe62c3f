package server

import "github.com/cachedserver/cached/server/internal/migrate"

func newMigrator(srv *Server) *migrate.Migrator {
	return migrate.New(migrate.Options{Log: srv.log, Table: srv.table, Dialer: srv.certs, Now: srv.now, Changes: &srv.borrowed})
}

func migrateCommands() []local {
	return adminRows(migrate.Commands(), func(s *session) migrate.Handler {
		var h migrate.Handler
		s.srv.mode.configureMigrate(&h)
		return h
	})
}
