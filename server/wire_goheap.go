package server

import (
	"time"

	"github.com/cachedserver/cached/server/internal/goheap"
)

func (m *standaloneMode) newHeapAccount() *goheap.Account {
	return goheap.NewStandalone(m.srv.ks, m.srv.started)
}

func (m *clusterMode) newHeapAccount() *goheap.Account {
	return goheap.NewClustered(m.srv.ks, m.shards, m.srv.started)
}

// makeWorkingRoom implements command.Budget.MakeRoom. A node that replays writes, from its files or from
// a master, neither evicts for them nor refuses them.
func (srv *Server) makeWorkingRoom(coming int64, wait bool) (missing int64) {
	if srv.loads() || srv.isReplica() {
		return 0
	}
	return srv.heap.MakeRoom(coming, !srv.pauses.Active(time.Now()), wait)
}
