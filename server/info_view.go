package server

import (
	"time"

	"github.com/cachedserver/cached/server/internal/process"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/store"
)

// infoView is the node as one reply sees it: read once, so that the figures of
// a reply belong together.
type infoView struct {
	srv  *Server
	now  time.Time
	ks   store.Stats
	mem  store.Memory
	net  network.Stats
	proc process.Usage

	clusterPort bool // asked by the cluster port
	standalone  bool // asked by a client that port-mode hides the cluster from
	dashboard   bool // asked by the http port

	heap int64 // bytes of live and not yet swept Go objects
	used int64 // what maxmemory is compared with
}

// look reads the node's figures.
func (srv *Server) look() *infoView {
	v := &infoView{
		srv: srv, now: time.Now(),
		ks: srv.ks.Stats(), mem: srv.ks.Memory(), net: srv.net.Stats(),
		proc: process.Read(),
		heap: process.HeapBytes(),
	}
	v.used = v.mem.Used
	srv.samples.peak(v.used)
	return v
}

// uptime in whole seconds.
func (v *infoView) uptime() int64 { return int64(v.now.Sub(v.srv.started) / time.Second) }
