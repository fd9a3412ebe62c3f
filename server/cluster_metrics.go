package server

import "strconv"

// clusterFigures writes what INFO's cluster section has beyond Redis's: figures of
// this node, which the http port exports under the same names.
func (v *infoView) clusterFigures(f *fields) {
	if v.srv.Node() == nil {
		return
	}
	n := v.srv.Node().Figures()
	sent, taken := v.srv.shards.Forwarded()
	f.ints(
		"cached_cluster_ready", one(n.Ready),
		"cached_cluster_nodes", n.Nodes, "cached_cluster_nodes_alive", n.Alive,
		"cached_cluster_meta_has_leader", one(n.MetaLeader), "cached_cluster_meta_leads", one(n.LeadsMeta),
		"cached_cluster_partitions_leaderless", n.Leaderless,
		"cached_cluster_partitions_lost_total", n.Lost,
		"cached_cluster_replicas_differed_total", v.srv.shards.Divergences(),
		"cached_cluster_copies_wanted", n.Wanted, "cached_cluster_copies_fewest", n.Fewest,
		"cached_cluster_partitions_led", n.Led, "cached_cluster_replicas", n.Replicas, "cached_cluster_replicas_filling", n.Filling,
		"cached_cluster_followers_behind", n.Behind, "cached_cluster_follower_lag_entries", n.Lag,
		"cached_cluster_elections_won_total", n.Elections,
		"cached_cluster_log_bytes", n.LogBytes, "cached_cluster_log_bound_bytes", n.LogBound,
		"cached_cluster_bus_bytes_in_total", n.Bus.BytesIn, "cached_cluster_bus_bytes_out_total", n.Bus.BytesOut,
		"cached_cluster_bus_snapshot_bytes_in_total", n.Bus.StreamBytesIn, "cached_cluster_bus_snapshot_bytes_out_total", n.Bus.StreamBytesOut,
		"cached_cluster_bus_queued_bytes", n.Bus.Queued, "cached_cluster_bus_calls_waiting", n.Bus.Calls,
		"cached_cluster_commands_forwarded_total", sent, "cached_cluster_commands_received_total", taken,
		"cached_cluster_bus_refused_total", n.Bus.Refused, "cached_cluster_bus_malformed_total", n.Bus.Malformed,
		"cached_cluster_keyspace_hits_total", v.srv.activity.lookups.hits.Load(),
		"cached_cluster_keyspace_misses_total", v.srv.activity.lookups.misses.Load(),
	)
	unserved, _ := v.srv.outages.Total(v.now)
	f.format("cached_cluster_unserved_seconds_total", "%.3f", unserved.Seconds())
	f.format("cached_cluster_clock_off_seconds", "%.3f", n.ClockOff.Seconds())
}

// partitions writes one line for each partition that has a replica on this node.
func (v *infoView) partitions(f *fields) {
	node, ks := v.srv.Node(), v.srv.ks
	if node == nil {
		return
	}
	all := node.Topology().Partitions
	for p := range min(len(all), ks.Partitions()) {
		for _, r := range all[p].Replicas {
			if r.Node == node.ID() {
				f.format("partition"+strconv.Itoa(p), "leader=%d,keys=%d,bytes=%d,evicted=%d",
					one(v.srv.shards.Leads(p)), ks.PartitionKeys(p), ks.PartitionBytes(p), ks.PartitionEvictions(p))
				break
			}
		}
	}
}
