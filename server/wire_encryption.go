package server

import (
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/auth"
	"github.com/cachedserver/cached/server/internal/clustersetup"
)

// fileLayout implements encryption.Layout.
type fileLayout struct {
	cfg     *config.Config
	options *Options
}

func (srv *Server) fileLayout() fileLayout { return fileLayout{srv.config, &srv.o} }

func (l fileLayout) ACLFile() string { return auth.File(l.cfg) }

func (l fileLayout) ClusterDir() string {
	if l.options.AnyPort {
		return l.options.ClusterDir
	}
	return clustersetup.Dir(l.cfg)
}
