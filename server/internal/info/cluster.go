package info

import (
	"fmt"
	"strconv"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/health"
)

func (s *Snapshot) writeCluster(f *fields) {
	f.ints("cluster_enabled", flag(s.ClusterEnabled))
	if !s.ClusterEnabled {
		return
	}
	c := &s.Cluster
	for _, fact := range c.Facts {
		f.text(fact.Name, fmt.Sprint(fact.Value))
	}
	f.ints("cluster_partitions", c.Partitions, "cluster_partitions_led", c.Led)
	if c.Node != nil {
		c.writeNode(f)
	}
}

// writeNode writes the fields that Redis does not have. The HTTP port exports them under the same names.
func (c *Cluster) writeNode(f *fields) {
	n := c.Node
	f.ints(
		"cached_cluster_ready", flag(n.Ready),
		"cached_cluster_nodes", n.Nodes, "cached_cluster_nodes_alive", n.Alive,
		"cached_cluster_meta_has_leader", flag(n.MetaLeader), "cached_cluster_meta_leads", flag(n.LeadsMeta),
		"cached_cluster_partitions_leaderless", n.Leaderless,
		"cached_cluster_partitions_awaiting_copy", n.AwaitingCopy, "cached_cluster_partitions_no_room", n.NoRoom,
		"cached_cluster_partitions_lost_total", n.Lost,
		"cached_cluster_partitions_reset_total", n.Resets,
		"cached_cluster_replicas_differed_total", c.Divergences,
		"cached_cluster_copies_wanted", n.Wanted, "cached_cluster_copies_fewest", n.Fewest,
		"cached_cache_partitions_one_copy", n.CacheOneCopy,
		"cached_cluster_partitions_led", n.Led, "cached_cluster_replicas", n.Replicas, "cached_cluster_replicas_filling", n.Filling,
		"cached_cluster_followers_behind", n.Behind, "cached_cluster_follower_lag_entries", n.Lag,
		"cached_cluster_elections_won_total", n.Elections,
		"cached_cluster_log_bytes", n.LogBytes, "cached_cluster_log_bound_bytes", n.LogBound,
		"cached_cluster_bus_bytes_in_total", n.Bus.BytesIn, "cached_cluster_bus_bytes_out_total", n.Bus.BytesOut,
		"cached_cluster_bus_frames_out_total", n.Bus.FramesOut,
		"cached_cluster_bus_snapshot_bytes_in_total", n.Bus.StreamBytesIn, "cached_cluster_bus_snapshot_bytes_out_total", n.Bus.StreamBytesOut,
		"cached_cluster_bus_queued_bytes", n.Bus.Queued, "cached_cluster_bus_calls_waiting", n.Bus.Calls,
		"cached_cluster_commands_forwarded_total", c.Forwarded, "cached_cluster_commands_received_total", c.Received,
		"cached_cluster_read_leases", c.ReadLeases, "cached_cluster_lease_reads_total", c.LeaseReads,
		"cached_cluster_blocking_transactions_total", c.BlockingTransactions,
		"cached_cluster_bus_refused_total", n.Bus.Refused, "cached_cluster_bus_malformed_total", n.Bus.Malformed,
		"cached_cluster_keyspace_hits_total", c.Hits,
		"cached_cluster_keyspace_misses_total", c.Misses,
	)
	f.format("cached_cluster_unserved_seconds_total", "%.3f", c.Unserved.Seconds())
	f.format("cached_cluster_clock_off_seconds", "%.3f", n.ClockOff.Seconds())
	f.ints("cached_cluster_clock_unchecked", flag(n.Clock == clock.Unchecked), "cached_cluster_partitions_in_future", n.FuturePartitions)
	f.format("cached_cluster_health_delay_ratio", "%.3f", n.Health.DelayShare())
	f.ints("cached_cluster_disk_available_bytes", n.Disk.Available, "cached_cluster_disk_needed_bytes", n.Disk.Needed)
	has := func(c health.Cause) any { return flag(n.Health.Cause == c) }
	f.ints(
		"cached_cluster_health_demoted", flag(n.Health.Demoted),
		"cached_cluster_health_disk_error", has(health.DiskError), "cached_cluster_health_disk_hung", has(health.DiskHung),
		"cached_cluster_health_disk_slow", has(health.DiskSlow), "cached_cluster_health_stalls", has(health.Stalls),
		"cached_cluster_health_network", has(health.Network), "cached_cluster_health_lost_leadership", has(health.LostLeadership),
	)
}

func (s *Snapshot) writePartitions(f *fields) {
	for _, p := range s.Partitions {
		f.format("partition"+strconv.Itoa(p.Number), "leader=%d,keys=%d,bytes=%d,evicted=%d", flag(p.Leader), p.Keys, p.Bytes, p.Evicted)
	}
}

func (s *Snapshot) writeMirrors(f *fields) {
	for i, m := range s.Mirrors {
		f.format("mirror"+strconv.Itoa(i), "name=%s,lag_seconds=%.3f,to_send=%d,sent=%d,conflicts_lost=%d,dropped=%d,clock_off_seconds=%.3f,refused=%d,stalled=%d",
			m.Name, m.Lag.Seconds(), m.ToSend, m.Sent, m.Lost, m.Dropped, m.ClockOff.Seconds(), m.Refused, flag(m.Fault != ""))
	}
}
