package httpport

import "strings"

// help is a metric's one line of explanation.
func help(fullName string) string {
	if text := ownHelp[fullName]; text != "" {
		return text
	}
	if strings.HasPrefix(fullName, ownPrefix) {
		return "INFO field " + fullName + "."
	}
	return "Equivalent to " + fullName + " in redis_exporter."
}

// ownHelp explains the metrics that Redis does not have, by their names, which INFO has, too.
var ownHelp = map[string]string{
	"cached_address_refused_total": "Connections rejected because their source address is not allowed.",
	"cached_tls_refused_total":     "Failed TLS handshakes.",

	"cached_tls_cert_expires_in_seconds": "Time until a configured certificate expires, or 0 if it has expired. The certificate is server, client, ca, cluster or cluster_ca.",

	"cached_predicted_hit_ratio": "Predicted hit ratio of the whole cache, by eviction policy and multiple of maxmemory.",
	"cached_miss_reason_ratio":   "Share of the whole cache's recent misses, by reason.",
	"cached_prediction_state":    "Always 1. The label is ready, collecting, unreliable, off or unavailable.",

	"cached_compression_values":         "Number of values that are stored compressed.",
	"cached_compression_original_bytes": "Uncompressed size of the compressed values.",
	"cached_compression_saved_bytes":    "Bytes that value compression saves.",
	"cached_compression_hot_bytes":      "Size of the values that were decompressed because they are read often.",
	"cached_compression_dictionaries":   "Number of compression dictionaries in use.",
	"cached_compression_overhead_bytes": "Bytes used by compression dictionaries, the training sample and the encoder.",

	"cached_cluster_ready":                        "1 if this node is ready to serve clients.",
	"cached_cluster_nodes":                        "Number of cluster members.",
	"cached_cluster_nodes_alive":                  "Number of cluster members that this node considers alive.",
	"cached_cluster_meta_has_leader":              "1 if the metadata group has a leader. Without a leader, nodes cannot join or be replaced.",
	"cached_cluster_meta_leads":                   "1 if this node leads the metadata group.",
	"cached_cluster_partitions_leaderless":        "Partitions without a leader, as seen by this node.",
	"cached_cluster_partitions_awaiting_copy":     "Partitions that have lost their quorum, and wait for a node whose disk may hold their data.",
	"cached_cluster_partitions_no_room":           "Partitions that need a new replica, but whose keys cannot be evicted and fit on no node.",
	"cached_cluster_partitions_led":               "Partitions that this node leads.",
	"cached_cluster_partitions_lost_total":        "Number of times that a partition lost its quorum and was recreated. The count covers the cluster's whole lifetime.",
	"cached_cluster_partitions_reset_total":       "Number of times that a partition was restarted with no data (see the partition-loss-policy setting). The count covers the cluster's whole lifetime.",
	"cached_cache_resets_total":                   "Number of times that one or more cache partitions restarted empty after a failure. The count covers the cluster's whole lifetime.",
	"cached_cache_partitions_one_copy":            "Cache partitions that have only one of their two replicas. Always 0 on a single node or with replicas 1.",
	"cached_cluster_unserved_seconds_total":       "Time during which this node could not reach a partition's leader, summed over all partitions.",
	"cached_cluster_replicas":                     "Partition replicas stored on this node.",
	"cached_cluster_replicas_filling":             "Replicas on this node that are resyncing.",
	"cached_cluster_replicas_differed_total":      "Replicas that failed verification because their data differed from the other replicas.",
	"cached_cluster_copies_wanted":                "Configured number of replicas per partition.",
	"cached_cluster_copies_fewest":                "Lowest number of replicas that any durable partition has.",
	"cached_cluster_followers_behind":             "Number of replicas that lag behind their leader. Only partitions that this node leads are included.",
	"cached_cluster_follower_lag_entries":         "Replication lag of the slowest follower, in log entries. Only partitions that this node leads are included.",
	"cached_cluster_elections_won_total":          "Leader elections that this node has won, excluding planned leadership transfers.",
	"cached_cluster_log_bytes":                    "Bytes of Raft log entries retained for replication.",
	"cached_cluster_log_bound_bytes":              "Size limit of the Raft log, in bytes. Writes wait while cached_cluster_log_bytes is at this limit.",
	"cached_cluster_clock_off_seconds":            "Clock offset between this node and the other nodes. If the offset exceeds 0.5 s, this node leads only as a last resort.",
	"cached_cluster_clock_unchecked":              "1 if no other node has confirmed this node's clock recently. The node then refuses to be a leader.",
	"cached_cluster_partitions_in_future":         "Replicas on this node whose time is in the future because a clock was wrong. Their keys do not expire on time until the leader repairs the time.",
	"cached_cluster_health_demoted":               "1 if this node is unhealthy or has recently been, and leads only if no other node can.",
	"cached_cluster_health_delay_ratio":           "Fraction of the last 12 s that this node lost to stalls, disk waits, late replies and lost leaderships.",
	"cached_cluster_health_disk_error":            "1 if writes to this node's disk fail, for example because it is full.",
	"cached_cluster_disk_available_bytes":         "Free disk space plus the size of this node's WAL and snapshots, or 0 without a WAL.",
	"cached_cluster_disk_needed_bytes":            "Disk space that this node needs when its memory is full, or 0 without a WAL.",
	"cached_cluster_health_disk_hung":             "1 if a write to this node's disk has been blocked for seconds.",
	"cached_cluster_health_disk_slow":             "1 if this node is slow, mainly because it waits for its disk.",
	"cached_cluster_health_stalls":                "1 if this node is slow, mainly because its process is stalled or throttled.",
	"cached_cluster_health_network":               "1 if this node is slow, mainly because its replies reach other nodes late.",
	"cached_cluster_health_lost_leadership":       "1 if this node keeps losing its leaderships in elections.",
	"cached_cluster_commands_forwarded_total":     "Commands that this node forwarded to other nodes.",
	"cached_cluster_lease_reads_total":            "Linearizable reads that this node served as a follower. A read counts once for each such partition.",
	"cached_cluster_blocking_transactions_total":  "Transactions that this node started for blocking commands with keys in several partitions.",
	"cached_cluster_read_leases":                  "Partitions on which this node holds a read lease.",
	"cached_cluster_commands_received_total":      "Commands that other nodes forwarded to this node.",
	"cached_cluster_bus_bytes_in_total":           "Bytes received from other nodes.",
	"cached_cluster_bus_bytes_out_total":          "Bytes sent to other nodes.",
	"cached_cluster_bus_frames_out_total":         "Messages, or pieces of long messages, sent to other nodes.",
	"cached_cluster_bus_snapshot_bytes_in_total":  "Snapshot bytes received to resync replicas.",
	"cached_cluster_bus_snapshot_bytes_out_total": "Snapshot bytes sent to resync replicas.",
	"cached_cluster_bus_queued_bytes":             "Bytes queued for sending to other nodes.",
	"cached_cluster_bus_calls_waiting":            "Requests to other nodes that are waiting for a reply.",
	"cached_cluster_bus_refused_total":            "Connections to the cluster bus port that were rejected because the peer is unauthenticated or belongs to another cluster.",
	"cached_cluster_bus_malformed_total":          "Malformed messages received on the bus port.",
	"cached_cluster_keyspace_hits_total":          "Hits of evictable keys in the whole cluster since this node started. Every node reports the cluster's total, so do not sum this metric over nodes.",
	"cached_cluster_keyspace_misses_total":        "Misses of evictable keys in the whole cluster since this node started. Every node reports the cluster's total, so do not sum this metric over nodes.",

	"cached_wait_seconds_total":           "Time that requests have waited, including waits in progress.",
	"cached_partition_leader":             "1 if this node leads the partition.",
	"cached_partition_keys":               "Keys in this node's replica of the partition.",
	"cached_partition_bytes":              "Bytes of data in this node's replica of the partition.",
	"cached_partition_evicted_keys_total": "Keys evicted from this node's replica of the partition.",

	"cached_evictable_hits_total":   "Hits on this node, except those of keys under noeviction while other keys are evictable.",
	"cached_evictable_misses_total": "Misses on this node, except those of keys under noeviction while other keys are evictable.",

	"cached_db_used_bytes":     "Size of the database's keys on this node, before compression.",
	"cached_db_quota_bytes":    "This node's share of the database's quota, or 0 if it has none.",
	"cached_db_hits_total":     "Hits in the database that this node has served.",
	"cached_db_misses_total":   "Misses in the database that this node has served.",
	"cached_db_evicted_total":  "Keys of the database that were evicted from this node's replicas.",
	"cached_db_refused_total":  "Writes that this node has refused because the database reached its quota.",
	"cached_db_requests_total": "Requests from this node's clients that have selected the database.",
	"cached_db_errors_total":   "Error replies to this node's clients that have selected the database.",

	"cached_prefix_used_bytes":    "Memory usage of the key prefix on this node, in bytes.",
	"cached_prefix_hits_total":    "Cache hits for keys that have this prefix.",
	"cached_prefix_misses_total":  "Cache misses for keys that have this prefix.",
	"cached_prefix_evicted_total": "Number of evicted keys that had this prefix.",
	"cached_prefix_quota_bytes":   "Memory quota of the prefix, or 0 if it has none.",
	"cached_prefix_refused_total": "Number of writes that were rejected because the key prefix reached its quota.",

	"cached_prefix_bytes":              "Size of the keys with this prefix in the whole cluster, for one replica and before compression.",
	"cached_prefix_keys":               "Keys with this prefix in the whole cluster. The empty prefix stands for all other keys.",
	"cached_prefix_keys_without_ttl":   "Keys with this prefix in the whole cluster that never expire.",
	"cached_prefix_never_read_ratio":   "Share of the keys with this prefix that no replica has read.",
	"cached_prefix_hit_ratio":          "Hit ratio of this prefix in the whole cluster.",
	"cached_prefix_statistics_partial": "1 if the statistics by prefix lack a node or a partition.",

	"cached_mirror_lag_seconds":          "Age of the oldest change that the mirror's target cluster has not acknowledged.",
	"cached_mirror_keys_to_send":         "Estimated number of changes that the mirror's target cluster has not acknowledged. The estimate may be too high.",
	"cached_mirror_keys_sent_total":      "Mirrored keys that the target cluster has acknowledged.",
	"cached_mirror_conflicts_lost_total": "Writes that were lost because another cluster wrote the same key later, without having seen them.",
	"cached_mirror_dropped_total":        "Number of values that were not mirrored because the target cluster cannot store them.",
	"cached_mirror_keys_refused":         "Estimated number of keys that the mirror's target cluster has refused and that the mirror will retry.",
	"cached_mirror_stalled":              "1 if this node cannot send changes to the mirror's target cluster, and 0 otherwise.",
	"cached_mirror_clock_off_seconds":    "Clock offset between this cluster and the mirror's target cluster. The value is positive if the target's clock is ahead.",

	"cached_cpu_overloaded":                   "1 if a lack of CPU has delayed clients for several seconds. The source is tls-handshakes, commands, scripts, other-processes, cpu-quota or none.",
	"cached_evicted_queues_total":             "Evicted lists and streams that had no TTL and no prefix with its own eviction policy. Always 0 if evict is all.",
	"cached_watches_lost_total":               "Transactions that this node aborted because it could not determine whether a watched key had changed.",
	"cached_script_seconds_total":             "Time for which scripts and functions have run on this node.",
	"cached_tls_handshakes_waiting":           "TLS handshakes that are queued for CPU time.",
	"cached_tls_handshakes_completed_total":   "TLS handshakes that succeeded.",
	"cached_tls_handshakes_failed_total":      "TLS handshakes that failed.",
	"cached_tls_handshakes_abandoned_total":   "TLS handshakes that were skipped because the client had given up.",
	"cached_tls_handshake_busy_seconds_total": "Time that TLS handshakes have spent computing.",
	"cached_tls_handshake_wait_seconds_total": "Time that TLS handshakes have spent in the queue.",

	"cached_event_loops":             "Event loops that serve clients.",
	"cached_longest_loop_usec":       "CPU time of the longest event loop iteration since the last CONFIG RESETSTAT, in microseconds.",
	"cached_last_load_keys_left_out": "Number of keys that were skipped when this server last loaded a data file.",
	"cached_last_save_partial":       "1 if this node's last snapshot is incomplete because the node does not hold all partitions.",

	"cached_master_failed_commands": "Number of commands that this node received from its master but failed to apply.",
	"cached_master_full_syncs":      "Full resyncs from the master.",
	"cached_master_partial_syncs":   "Partial resyncs from the master.",

	"cached_memory_external": "Bytes of client buffers and Go heap that count against maxmemory.",
	"cached_memory_floor":    "Bytes of live data that only new data can displace.",
	"cached_memory_live":     "Bytes of keys and values, with their index and eviction metadata.",

	"cached_memory_protected":       "Bytes of keys and values that no rule or policy may evict, after compression.",
	"cached_memory_protected_ratio": "Share of the memory for data that protected keys take. Writes fail near 1. Always 0 without maxmemory.",

	"cached_reservations":                "Requests that hold or wait for temporary memory.",
	"cached_reservations_waiting":        "Requests that wait for temporary memory.",
	"cached_reservation_overdraft_bytes": "Temporary memory of requests for which the node had no room.",
	"cached_reservation_waits_total":     "Times that a request has waited for temporary memory.",
	"cached_reservation_timeouts_total":  "Waits for temporary memory that ended at their deadline.",
	"cached_memory_account_bytes":        "Bytes other than keys and values that count against maxmemory, by owner.",
}
