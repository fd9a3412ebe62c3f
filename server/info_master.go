package server

import (
	"time"

	"github.com/cachedserver/cached/server/internal/replication"
	"github.com/cachedserver/cached/server/replicate"
)

// masterInfo writes the INFO fields of a replica.
func (srv *Server) masterInfo(f *fields, l *replicate.Link) {
	host, port := srv.master.Master()
	g, now := l.Figures(), time.Now().UnixMilli()
	ago := int64(-1)
	if g.Heard > 0 {
		ago = (now - g.Heard) / 1000
	}
	f.text("role", "slave")
	f.text("master_host", host)
	f.ints("master_port", int64(port))
	f.text("master_link_status", map[bool]string{true: "up", false: "down"}[g.State == replicate.Connected])
	f.ints("master_last_io_seconds_ago", ago, "master_sync_in_progress", one(g.State == replicate.Syncing),
		"slave_read_repl_offset", max(replication.Offset(l), 0), "slave_repl_offset", max(replication.Offset(l), 0))
	if g.State == replicate.Syncing {
		p := srv.disk.Progress()
		f.ints("master_sync_total_bytes", p.Total.Load(), "master_sync_read_bytes", p.Done.Load())
	}
	if g.State != replicate.Connected {
		f.ints("master_link_down_since_seconds", (now-g.Down)/1000)
		if g.Broken != nil {
			f.text("cached_master_link_error", g.Broken.Error())
		}
	}
	f.ints("slave_priority", srv.config.Int("replica-priority"), "slave_read_only", one(srv.config.Bool("replica-read-only")), "replica_announced", 1)
	f.ints("cached_master_full_syncs", g.Full, "cached_master_partial_syncs", g.Partial, "cached_master_failed_commands", srv.master.Failures())
	if why := srv.master.LastFailure(); why != "" {
		f.text("cached_master_last_failure", why)
	}
}
