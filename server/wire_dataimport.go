package server

import (
	"github.com/cachedserver/cached/server/internal/dataimport"
	"github.com/cachedserver/cached/server/internal/scripting"
)

func (srv *Server) openDataImport() {
	o := dataimport.Options{
		Config: srv.config, Engine: srv.engine, Disk: srv.disk, Shutdown: srv.shutdown, Logger: srv.logger, Now: srv.now,
		Functions: scripting.SharedLibraryStore{LibraryStore: srv.libraries(), Catalog: srv.shared},
	}
	srv.mode.configureImport(&o)
	srv.dataImport = dataimport.New(o)
}
