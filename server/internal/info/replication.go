package info

import (
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/server/replicate"
)

func (s *Snapshot) writeReplication(f *fields) {
	r := &s.Replication
	at := r.Position
	if m := r.Master; m != nil {
		m.write(f, time.Now().UnixMilli())
		if m.Position.ID != "" {
			at = m.Position
		}
	} else if r.Role == nil {
		f.text("role", "master")
	}
	if r.Role != nil {
		r.Role.write(f)
		at.Offset = int64(r.Role.Applied)
	} else {
		f.ints("connected_slaves", len(r.Replicas))
	}
	if r.MinReplicas > 0 {
		f.ints("min_slaves_good_slaves", r.GoodReplicas)
	}
	for i, replica := range r.Replicas {
		f.format("slave"+strconv.Itoa(i), replicaFormat, replica.Host, replica.Port, replica.Phase, replica.Acked, replica.Lag)
	}
	f.text("master_failover_state", "no-failover")
	f.text("master_replid", at.ID)
	f.text("master_replid2", strings.Repeat("0", 40))
	f.ints("master_repl_offset", at.Offset)
	f.text("second_repl_offset", "-1")
	first := r.BacklogFirst
	if r.BacklogActive {
		first++
	}
	f.ints("repl_backlog_active", flag(r.BacklogActive), "repl_backlog_size", r.BacklogSize)
	f.ints("repl_backlog_first_byte_offset", first, "repl_backlog_histlen", r.BacklogLen)
}

const replicaFormat = "ip=%s,port=%d,state=%s,offset=%d,lag=%d"

func (m *Master) write(f *fields, nowMs int64) {
	idle, offset := int64(-1), int64(0)
	if m.Heard > 0 {
		idle = (nowMs - m.Heard) / 1000
	}
	if m.Position.ID != "" {
		offset = max(m.Position.Offset, 0)
	}
	writeMasterAddress(f, m.Host, m.Port, m.State == replicate.Connected)
	f.ints("master_last_io_seconds_ago", idle, "master_sync_in_progress", flag(m.State == replicate.Syncing),
		"slave_read_repl_offset", offset, "slave_repl_offset", offset)
	if m.State == replicate.Syncing {
		f.ints("master_sync_total_bytes", m.Load.Total, "master_sync_read_bytes", m.Load.Done)
	}
	if m.State != replicate.Connected {
		f.ints("master_link_down_since_seconds", (nowMs-m.Down)/1000)
		if m.Broken != nil {
			f.text("cached_master_link_error", m.Broken.Error())
		}
	}
	f.ints("slave_priority", m.Priority, "slave_read_only", flag(m.ReadOnly), "replica_announced", 1)
	f.ints("cached_master_full_syncs", m.Full, "cached_master_partial_syncs", m.Partial, "cached_master_failed_commands", m.FailedCommands)
	if m.LastFailure != "" {
		f.text("cached_master_last_failure", m.LastFailure)
	}
}

func (r *ClusterRole) write(f *fields) {
	if r.Leader == nil {
		f.text("role", "master")
	} else {
		writeMasterAddress(f, r.Leader.Host, r.Leader.Port, r.Leader.Up)
	}
	f.ints("connected_slaves", len(r.Replicas))
	for i, n := range r.Replicas {
		b := r.Behind[n.Name]
		f.format("slave"+strconv.Itoa(i), replicaFormat,
			n.Host, n.Port, choose(n.Up, "online", "wait_bgsave"), r.Applied-b.Entries, max(0, seconds(b.Silent)))
	}
}

func writeMasterAddress(f *fields, host string, port int, up bool) {
	f.text("role", "slave")
	f.text("master_host", host)
	f.ints("master_port", port)
	f.text("master_link_status", choose(up, "up", "down"))
}
