package info

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

func (s *Snapshot) writeStats(f *fields) {
	st, n, rate := &s.Stats, &s.Network, &s.Stats.Rates
	f.ints("total_connections_received", n.Accepted, "total_commands_processed", st.Calls)
	f.float("instantaneous_ops_per_sec", 0, rate.Calls)
	f.ints("total_net_input_bytes", n.BytesIn, "total_net_output_bytes", n.BytesOut)
	f.zeros("total_net_repl_input_bytes", "total_net_repl_output_bytes")
	f.float("instantaneous_input_kbps", 2, rate.BytesIn/1024)
	f.float("instantaneous_output_kbps", 2, rate.BytesOut/1024)
	f.text("instantaneous_input_repl_kbps", "0.00")
	f.text("instantaneous_output_repl_kbps", "0.00")
	f.ints("rejected_connections", n.Rejected)
	f.ints("sync_full", st.FullSyncs, "sync_partial_ok", st.PartialSyncs, "sync_partial_err", st.RefusedPartialSyncs)
	f.ints("expired_keys", s.Keyspace.Expired, "expired_subkeys", s.Keyspace.ExpiredFields)
	f.text("expired_stale_perc", "0.00")
	f.zeros("expired_time_cap_reached_count")
	f.ints("expire_cycle_cpu_milliseconds", st.BackgroundMs)
	f.ints("evicted_keys", s.Keyspace.Evicted, "cached_cache_resets_total", st.CacheResets)
	f.ints("evicted_clients", st.EvictedClients, "evicted_scripts", st.EvictedScripts)
	f.zeros("total_eviction_exceeded_time", "current_eviction_exceeded_time")
	f.ints("keyspace_hits", s.Keyspace.Hits, "keyspace_misses", s.Keyspace.Misses)
	f.ints("pubsub_channels", st.Channels, "pubsub_patterns", st.Patterns, "pubsubshard_channels", st.ShardChannels)
	f.zeros("latest_fork_usec", "total_forks", "migrate_cached_sockets",
		"slave_expires_tracked_keys", "active_defrag_hits", "active_defrag_misses", "active_defrag_key_hits", "active_defrag_key_misses",
		"total_active_defrag_time", "current_active_defrag_time")
	f.ints("tracking_total_keys", st.TrackedKeys, "tracking_total_items", st.TrackedItems, "tracking_total_prefixes", st.TrackedPrefixes)
	f.zeros("unexpected_error_replies")
	f.ints("total_error_replies", st.Errors)
	f.zeros("dump_payload_sanitizations")
	f.ints("total_reads_processed", n.Reads, "total_writes_processed", n.Writes)
	f.zeros("io_threaded_reads_processed", "io_threaded_writes_processed", "reply_buffer_shrinks", "reply_buffer_expands")
	f.ints("client_query_buffer_limit_disconnections", n.InputLimit, "client_output_buffer_limit_disconnections", n.OutputLimit)
	s.writeLoops(f)
	denied := &st.Denied
	f.ints("acl_access_denied_auth", denied.Auth, "acl_access_denied_cmd", denied.Command,
		"acl_access_denied_key", denied.Key, "acl_access_denied_channel", denied.Channel,
		"acl_access_denied_tls_cert", denied.Certificate, "acl_access_denied_db", denied.Database)
	f.ints("cached_tls_refused_total", denied.Handshakes, "cached_address_refused_total", denied.Addresses)
	f.ints("cached_evictable_hits_total", s.Keyspace.EvictableHits, "cached_evictable_misses_total", s.Keyspace.EvictableMisses)
	f.ints("cached_evicted_queues_total", st.EvictedQueues, "cached_watches_lost_total", st.LostWatches)
	f.text("cached_client_symptoms", cmp.Or(st.Symptoms, "none"))
}

// writeLoops reports the event loops' iterations with the field names of Redis 7.2.
func (s *Snapshot) writeLoops(f *fields) {
	n, rate := &s.Network, &s.Stats.Rates
	f.ints("eventloop_cycles", n.Cycles, "eventloop_duration_sum", n.BusyNs/1000)
	f.ints("eventloop_duration_cmd_sum", s.Stats.CommandUsec)
	f.float("instantaneous_eventloop_cycles_per_sec", 0, rate.Cycles)
	f.float("instantaneous_eventloop_duration_usec", 0, rate.BusyNs/1000/max(rate.Cycles, 1))
	f.ints("cached_longest_loop_usec", n.LongestCycleNs/1000)
}

func (s *Snapshot) writeCommandstats(f *fields) {
	for _, c := range s.Commands {
		f.format("cmdstat_"+c.Name, "calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
			c.Calls, c.Usec, float64(c.Usec)/float64(max(c.Calls, 1)), c.Rejected, c.Failed)
	}
}

func (s *Snapshot) writeErrorstats(f *fields) {
	for _, e := range s.Errors {
		f.format("errorstat_"+e.Kind, "count=%d", e.Count)
	}
}

func (s *Snapshot) writeLatencystats(f *fields) {
	for i := range s.Latencies {
		l := &s.Latencies[i]
		var parts []string
		for _, text := range s.Percentiles {
			if p, err := strconv.ParseFloat(text, 64); err == nil {
				parts = append(parts, fmt.Sprintf("p%s=%.3f", strconv.FormatFloat(p, 'f', -1, 64), float64(l.Histogram.Percentile(p))/1000))
			}
		}
		f.text("latency_percentiles_usec_"+l.Command, strings.Join(parts, ","))
	}
}
