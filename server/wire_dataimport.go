package server

import (
	"github.com/cachedserver/cached/server/internal/dataimport"
	"github.com/cachedserver/cached/server/internal/scripting"
)

func (srv *Server) openDataImport() {
	srv.dataImport = dataimport.New(dataimport.Options{
		Config: srv.config, Engine: srv.engine, Disk: srv.disk, Log: srv.shards, Shutdown: srv.shutdown, Logger: srv.logger, Now: srv.now,
		Functions: scripting.SharedLibraryStore{LibraryStore: srv.libraries(), Catalog: srv.shared},
	})
}
