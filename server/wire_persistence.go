package server

import (
	"github.com/cachedserver/cached/server/internal/backupsource"
	"github.com/cachedserver/cached/server/internal/persistence"
)

func (srv *Server) openBackups() {
	srv.backups = backupsource.New(backupsource.Options{
		Config: srv.config, Keyspace: srv.ks, Disk: srv.disk, Scripts: srv.scripts.Interpreter, Users: srv.auth.Users(),
		Release: Version, Now: srv.now, Shards: srv.shards, Member: &srv.member,
	})
}

func backupCommands() []local {
	return adminRows(backupsource.Commands(), func(s *session) backupsource.Handler {
		return backupsource.Handler{Source: s.srv.backups}
	})
}

func persistenceCommands() []local {
	return adminRows(persistence.Commands(), func(s *session) persistence.Handler {
		return persistence.Handler{Disk: s.srv.disk}
	})
}
