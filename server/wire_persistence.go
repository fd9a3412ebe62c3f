package server

import (
	"github.com/cachedserver/cached/server/internal/backupsource"
	"github.com/cachedserver/cached/server/internal/persistence"
)

func (srv *Server) openBackups() {
	o := backupsource.Options{
		Config: srv.config, Keyspace: srv.ks, Disk: srv.disk, Scripts: srv.scripts.Interpreter, Users: srv.auth.Users(),
		Release: Version, Now: srv.now, Member: &srv.member,
	}
	srv.mode.configureBackups(&o)
	srv.backups = backupsource.New(o)
}

func backupCommands() []local {
	return adminRows(backupsource.Commands(), func(s *session) backupsource.Handler {
		return backupsource.Handler{Source: s.srv.backups, Encrypted: s.encrypted()}
	})
}

func persistenceCommands() []local {
	return adminRows(persistence.Commands(), func(s *session) persistence.Handler {
		return persistence.Handler{Disk: s.srv.disk}
	})
}
