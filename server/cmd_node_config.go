package server

import (
	"encoding/json"

	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
)

// nodeConfig tells each setting and where its value comes from.
func (s *session) nodeConfig(c *engine.Call) {
	b, err := json.Marshal(s.srv.origins())
	if err != nil {
		c.Out.Error(admin.ErrCluster(err))
		return
	}
	c.Out.Bulk(b)
}

// origins are those of the configuration. What CONFIG SET changed on some node of a cluster, the cluster
// keeps.
func (srv *Server) origins() []config.Origin {
	list := srv.config.Origins()
	r := srv.shared.replicated
	if r == nil {
		return list
	}
	r.mu.Lock()
	state := r.state
	r.mu.Unlock()
	for i := range list {
		if _, kept := state.Settings[list[i].Name]; kept {
			list[i].From = "cluster"
		}
	}
	return list
}
