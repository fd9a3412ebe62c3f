package server

import (
	"github.com/cachedserver/cached/server/advice"
	"github.com/cachedserver/cached/server/internal/advisor"
)

func (srv *Server) startAdvisor() {
	srv.advisor = advisor.Start(advisor.Options{Config: srv.config, Keyspace: srv.ks, Member: &srv.member, Clustered: srv.mode.hasCluster()})
}

// Advice returns the predicted hit ratios of the whole cache.
func (srv *Server) Advice() *advice.Report { return srv.advisor.Report() }

func (r nodeReports) Advice() *advice.Report { return r.srv.Advice() }
