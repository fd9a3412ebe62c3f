package server

import (
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/internal/mirroring"
)

func (srv *Server) openMirrors() {
	srv.mirrors = mirroring.New(mirroring.Options{
		Member: &srv.member, Keyspace: srv.ks, Dial: srv.certs.Dial, Logger: srv.logger, Now: srv.now,
		Retention: func() retention.Settings { return srv.backups.Retention() },
	})
}

func mirrorCommands() []local {
	return adminRows(mirroring.Commands(), func(s *session) mirroring.Handler {
		h := mirroring.Handler{Mirrors: s.srv.mirrors}
		s.srv.mode.configureMirroring(&h)
		return h
	})
}
