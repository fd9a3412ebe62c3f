package server

import (
	"fmt"
	"strings"
)

// replicationRole is the node's part in replication, as HELLO tells it.
func (s *session) replicationRole() string {
	if s.srv.isReplica() || s.srv.shards != nil && s.srv.clusterPlace(s.onClusterPort).leader != nil {
		return "replica"
	}
	return "master"
}

// replication is INFO's chapter on who follows whom.
func (v *infoView) replication(f *fields) {
	srv := v.srv
	at := srv.replicas.Position()
	if l := srv.master.Link(); l != nil {
		srv.masterInfo(f, l)
		if p := l.Position(); p.ID != "" {
			at = p
		}
	} else if srv.shards == nil {
		f.text("role", "master")
	}
	all := srv.replicas.List()
	if srv.shards != nil {
		v.clusterRole(f)
	} else {
		f.ints("connected_slaves", int64(len(all)))
	}
	if srv.config.Int("min-replicas-to-write") > 0 {
		f.ints("min_slaves_good_slaves", srv.replicas.Good())
	}
	for i, r := range all {
		s := r.Status(v.now)
		f.text(fmt.Sprintf("slave%d", i), fmt.Sprintf("ip=%s,port=%d,state=%s,offset=%d,lag=%d",
			s.Host, s.Port, s.Phase, s.Acked, s.Lag))
	}
	f.text("master_failover_state", "no-failover")
	f.text("master_replid", at.ID)
	f.text("master_replid2", strings.Repeat("0", 40))
	if srv.shards != nil {
		applied, _ := srv.replication()
		at.Offset = int64(applied)
	}
	f.ints("master_repl_offset", at.Offset)
	f.text("second_repl_offset", "-1")
	first, kept, active := srv.replicas.Backlog()
	if active {
		first++
	}
	f.ints("repl_backlog_active", one(active), "repl_backlog_size", srv.config.Int("repl-backlog-size"))
	f.ints("repl_backlog_first_byte_offset", first, "repl_backlog_histlen", kept)
}
