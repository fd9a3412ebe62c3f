package server

import (
	"github.com/cachedserver/cached/server/internal/diagnostics"
	"github.com/cachedserver/cached/server/internal/hotkeys"
)

func diagnosticCommands() []local {
	return adminRows(diagnostics.Commands(), func(s *session) diagnostics.Handler {
		return diagnostics.NewHandler(s.srv.stats, s.srv.table, Version)
	})
}

func hotKeysCommands() []local {
	return adminRows(hotkeys.Commands(), func(s *session) *hotkeys.Tracker { return s.srv.hotKeys })
}
