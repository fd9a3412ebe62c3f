# Alerts for a cached cluster; see docs/operate/monitoring.md. Every node reports its own view, so a
# cluster-wide problem fires on several nodes. Group the alerts by alertname.
#
# promtool test rules alerts_test.yml
groups:
  - name: cached
    rules:
      # Dead nodes export nothing, so the first two rules look for missing metrics. They cover the job
      # "cached", and any job that had a node within the last day. cached_tls_refused_total identifies
      # a node, because every node exports it, with or without TLS.
      - alert: CachedAllNodesDown
        expr: group by (job) (up{job="cached"} or last_over_time(cached_tls_refused_total[1d])) unless group by (job) (cached_tls_refused_total) or on () absent(cached_tls_refused_total)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus cannot scrape any cached node{{ with $labels.job }} of the job {{ . }}{{ end }}"
          remedy: "Start the stopped nodes with their data directories. If they are running, do not restart them: read the scrape error on the Targets page of Prometheus, and check the network, the password and the certificates."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/monitoring.md#alerts

      - alert: CachedNodeDown
        expr: up == 0 and on (job, instance) (up{job="cached"} or last_over_time(cached_tls_refused_total[1d]))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}"
          remedy: "Start the node if it is stopped. Otherwise, read the scrape error on the Targets page of Prometheus."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/monitoring.md#alerts

      - alert: CachedCertificateExpiring
        expr: cached_tls_cert_expires_in_seconds < 30 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within 30 days"
          remedy: "Run `cached doctor` to see which certificates to renew. Nodes load the new files without a restart."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/security.md#certificate-expiry

      - alert: CachedCertificateExpiryImminent
        expr: cached_tls_cert_expires_in_seconds < 3 * 86400
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} has expired or expires within 3 days"
          remedy: "Renew the certificate now, because new connections fail once it has expired. Nodes load the new files without a restart."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/security.md#certificate-expiry

      - alert: CachedPartitionsLeaderless
        expr: cached_cluster_partitions_leaderless > 0
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions have no leader according to {{ $labels.instance }}; their keys are unavailable"
          remedy: "Run `cached status` to find the missing nodes, and start the stopped ones with their data directories. Do not restart a running node, because its memory may hold the last copy of some keys."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/quorum-loss.md

      - alert: CachedMetaWithoutLeader
        expr: cached_cluster_meta_has_leader == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "The metadata group has no leader according to {{ $labels.instance }}; nodes cannot join or be replaced, and shared settings cannot be changed"
          remedy: "The nodes that vote on membership and settings cannot elect a leader. Run `cached status` to find the missing nodes, and start the stopped ones with their data directories. Do not restart a running node, because its memory may hold the last copy of some keys."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/quorum-loss.md

      - alert: CachedWritesRefused
        expr: rate(redis_errors_total{err=~"OOM|MISCONF|NOREPLICAS|READONLY"}[1m]) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} refuses writes with {{ $labels.err }}"
          remedy: "Run `cached status` for the cause and the fix. For OOM, `cached prefixes` shows which keys fill the memory."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/monitoring.md#errors-that-clients-see

      # A full cache is normal, so this rule counts only the keys that cannot be evicted.
      - alert: CachedProtectedDataHigh
        expr: cached_memory_protected_ratio > 0.7
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Keys that cannot be evicted take {{ $value | humanizePercentage }} of the memory for data on {{ $labels.instance }}; writes fail when they fill it"
          remedy: "Run `cached doctor`, which names the largest prefix and any eviction rule that matches no key. Raise maxmemory, delete keys, or let consumers work off a backlog."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/memory.md#protect-keys-from-eviction

      - alert: CachedQuotaNearlyFull
        expr: cached_db_used_bytes / (cached_db_quota_bytes > 0) > 0.8 unless increase(cached_db_evicted_total[1h]) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.db }} uses {{ $value | humanizePercentage }} of its quota on {{ $labels.instance }}; its writes fail at 100%"
          remedy: "Run `cached app list` to find the application. Let its consumers work off a backlog, or raise the quota with `cached app resize`."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/applications.md#watch-and-resize

      - alert: CachedClientErrors
        expr: rate(redis_errors_total{err=~"CLUSTERDOWN|UNKNOWNOUTCOME|TRYAGAIN|BUSY|MASTERDOWN|WRONGPASS|NOAUTH|NOPERM"}[1m]) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Requests to {{ $labels.instance }} keep failing with {{ $labels.err }}"
          remedy: "Run `cached status` for the cause and the fix. For authentication and permission errors, `ACL LOG` names the client."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/monitoring.md#errors-that-clients-see

      - alert: CachedQueuesEvicted
        expr: increase(cached_evicted_queues_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} evicted lists or streams; if they were queues, their jobs are lost"
          remedy: "Limit eviction to cached data with the `evict` setting, or protect the queues with `PREFIX SET name POLICY noeviction`. If all keys are cached data, set `evict all`."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/monitoring.md#errors-that-clients-see

      - alert: CachedCopiesMissing
        expr: cached_cluster_copies_fewest < cached_cluster_copies_wanted
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "A partition has only {{ $value }} replicas according to {{ $labels.instance }}; fault tolerance is reduced"
          remedy: "Start the stopped nodes or add new ones. If a node is permanently lost, run `cached remove NODE --dead` to recreate its replicas on other nodes."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/deployment.md#drain-remove-replace

      - alert: CachedCacheHasOneCopy
        expr: cached_cache_partitions_one_copy > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} cache partitions have only one replica according to {{ $labels.instance }}; another failure could empty them"
          remedy: "Run `cached status` to see how much of the cache is at risk. Start the stopped nodes, or wait for the resync. Do not restart a running node, because its memory may hold the last copy of some keys."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/start/concepts.md#durable-data-and-the-cache

      - alert: CachedCacheRestartedEmpty
        expr: increase(cached_cache_resets_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Cache partitions lost their replicas and restarted empty according to {{ $labels.instance }}"
          remedy: "Watch the load on your database while the application refills the cache. Run `cached events` to find the nodes that failed."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/start/concepts.md#durable-data-and-the-cache

      - alert: CachedPartitionsAwaitingCopy
        expr: cached_cluster_partitions_awaiting_copy > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions are waiting for a node whose disk may hold their data, according to {{ $labels.instance }}"
          remedy: "Run `cached status` to find the node. If it is not running, start it with its data directory."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#a-partition-waits-for-a-copy

      - alert: CachedReplicaDoesNotFit
        expr: cached_cluster_partitions_no_room > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} partitions cannot get a new replica for lack of memory, according to {{ $labels.instance }}; fault tolerance is reduced"
          remedy: "Start the stopped node, raise maxmemory, delete keys or add a node. The rebuild resumes when there is room."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#a-new-replica-does-not-fit

      - alert: CachedNodeSilent
        expr: cached_cluster_nodes_alive < cached_cluster_nodes
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} can reach only {{ $value }} nodes of its cluster"
          remedy: "Run `cached nodes` to find the unreachable nodes. Start those that are not running, or remove them with `cached remove NODE`."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/deployment.md#drain-remove-replace

      - alert: CachedNodeNotReady
        expr: cached_cluster_ready == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is not ready to serve clients"
          remedy: "Request `/readyz` on the node's HTTP port to see the reason. If the node is resyncing, follow the progress with `cached status --watch`."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/deployment.md#readiness

      - alert: CachedPartitionsLost
        expr: increase(cached_cluster_partitions_lost_total[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: "Partitions restarted empty according to {{ $labels.instance }}; their keys were lost"
          remedy: "Check the log to see which partitions lost their keys, and why. If you have a backup made with `cached backup`, run `cached restore DIR --missing --keys-only`. Otherwise, let the application refill the cache. Set `appendonly yes` to keep data across a full restart."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/quorum-loss.md

      - alert: CachedReplicasDiffered
        expr: increase(cached_cluster_replicas_differed_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} found replicas of a partition with different contents"
          remedy: "Report this as a bug and include the log message. A replica that differs from the majority is resynced automatically."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#log-messages

      - alert: CachedFollowersBehind
        expr: cached_cluster_followers_behind > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} replicas are lagging behind their leader on {{ $labels.instance }}"
          remedy: "Run `cached partitions` to find the lagging node, then check its CPU, disk and network."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#log-messages

      - alert: CachedDiskFailed
        expr: cached_cluster_health_disk_error + cached_cluster_health_disk_hung > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot write to its disk, which is full, failing or hung"
          remedy: "Run `cached status` to see the error. Free up space or repair the disk. The node resumes automatically."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#slow-nodes-and-failing-disks

      - alert: CachedDiskTooSmall
        expr: cached_cluster_disk_available_bytes < cached_cluster_disk_needed_bytes
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} is too small, so it limits the data"
          remedy: "Run `cached doctor` to see the sizes. Enlarge the disk, free up space on it, or store less data."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/sizing.md#disk

      - alert: CachedCPUOverloaded
        expr: cached_cpu_overloaded > 0
        for: 30s
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is short of CPU, which delays its clients; the source is {{ $labels.source }}"
          remedy: "Run `cached status` for the fix that suits the source. Do not restart the node, because that can lose keys and makes all its clients reconnect."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#a-node-is-overloaded

      - alert: CachedNodeSlow
        expr: cached_cluster_health_stalls + cached_cluster_health_disk_slow + cached_cluster_health_network + cached_cluster_health_lost_leadership > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is slow, which delays its clients"
          remedy: "Run `cached status` to see the cause. Check the machine for CPU throttling, swapping, disk latency and packet loss."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#slow-nodes-and-failing-disks

      - alert: CachedNodeDemoted
        expr: cached_cluster_health_demoted > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has been demoted for a long time, so the other nodes carry its load"
          remedy: "The node is unhealthy or keeps relapsing. Its log names the cause. Repair the machine, or replace it with `cached drain`."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#slow-nodes-and-failing-disks

      - alert: CachedClockOff
        expr: abs(cached_cluster_clock_off_seconds) > 0.25
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ printf \"%.2f\" $value }} s; if the error reaches 0.5 s, the node gives up its leaderships"
          remedy: "Correct the clock and check time synchronization (chrony or systemd-timesyncd)."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#log-messages

      - alert: CachedClockUnchecked
        expr: cached_cluster_clock_unchecked == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "No other node has confirmed the clock of {{ $labels.instance }}, so it cannot be a leader"
          remedy: "Check that the node can reach the other nodes, that it is not short of CPU, and that the clocks agree."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#log-messages

      - alert: CachedPartitionTimeInFuture
        expr: cached_cluster_partitions_in_future > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The time of {{ $value }} partitions on {{ $labels.instance }} is in the future, so their keys do not expire on time"
          remedy: "Run `cached status`. The repair is automatic once the clocks of all nodes agree."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#log-messages

      # A restart causes a few elections, so alert only if they continue.
      - alert: CachedElectionsGoOn
        expr: increase(cached_cluster_elections_won_total[10m]) > 0
        for: 20m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has been elected leader repeatedly; leaders keep changing, which delays requests"
          remedy: "Check for hung nodes, CPU starvation and network failures. The log names the unreachable nodes."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#log-messages

      # Forwarding is normal for clients that see one server, so it matters only on a node that is short of CPU.
      - alert: CachedCommandsForwarded
        expr: rate(cached_cluster_commands_forwarded_total[10m]) > 0.5 * rate(redis_commands_processed_total[10m]) and on (job, instance) max_over_time(cached_cpu_overloaded[30m]) > 0
        for: 1h
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.instance }} is short of CPU, and forwards most commands to other nodes"
          remedy: "Use a Redis Cluster client, which saves a network hop by sending each command directly to the node that serves its key."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/develop/connecting.md#redis-cluster-clients

      - alert: CachedMirrorStalled
        expr: cached_mirror_stalled > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot send changes to the target of mirror {{ $labels.mirror }}; sessions that end here stay valid there"
          remedy: "Run `cached mirrors` for the cause. If the target has come back empty, or has new hosts or a new CA, run `cached connect` again."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/mirrors.md#fail-over-between-regions

      - alert: CachedMirrorBehind
        expr: cached_mirror_lag_seconds > 30 unless cached_mirror_stalled > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Mirror {{ $labels.mirror }} on {{ $labels.instance }} is {{ $value | humanizeDuration }} behind; a failover would lose these changes"
          remedy: "If the mirror is new or its link was down, wait for it to catch up. Otherwise, lower the write rate or add bandwidth between the clusters."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/mirrors.md

      - alert: CachedMirrorKeysRefused
        expr: cached_mirror_keys_refused > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The target of mirror {{ $labels.mirror }} refuses {{ $value }} keys from {{ $labels.instance }}"
          remedy: "Run `cached mirrors` to see the target's error, and resolve it there. The mirror retries the keys automatically."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/mirrors.md#refused-keys

      - alert: CachedStrangersOnBus
        expr: increase(cached_cluster_bus_refused_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refused connections on its bus port (the port for traffic between nodes)"
          remedy: "An unauthenticated peer or a node of another cluster is connecting to the bus port. Find its address in the log, and restrict access with `bus-port-allow`."
          runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/security.md#between-nodes
