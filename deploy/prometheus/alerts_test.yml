# Each alert fires for the instance "bad", and not for "good".
rule_files:
  - alerts.yml
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - series: cached_cluster_partitions_leaderless{instance="bad"}
        values: "0x2 3x9"
      - series: cached_cluster_partitions_leaderless{instance="good"}
        values: "0x2 3 0x9"
    alert_rule_test:
      - alertname: CachedPartitionsLeaderless
        eval_time: 30s
      - alertname: CachedPartitionsLeaderless
        eval_time: 1m
        exp_alerts:
          - exp_labels:
              severity: critical
              instance: bad
            exp_annotations:
              summary: "3 partitions have no leader according to bad; their keys are unavailable"
              remedy: "Run `cached status` to find the missing nodes, and start the stopped ones with their data directories. Do not restart a running node, because its memory may hold the last copy of some keys."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/quorum-loss.md

  - interval: 10s
    input_series:
      - series: cached_cluster_meta_has_leader{instance="bad"}
        values: "1 0x9"
      - series: cached_cluster_meta_has_leader{instance="good"}
        values: "1x9"
    alert_rule_test:
      - alertname: CachedMetaWithoutLeader
        eval_time: 20s
      - alertname: CachedMetaWithoutLeader
        eval_time: 1m
        exp_alerts:
          - exp_labels:
              severity: critical
              instance: bad
            exp_annotations:
              summary: "The metadata group has no leader according to bad; nodes cannot join or be replaced, and shared settings cannot be changed"
              remedy: "The nodes that vote on membership and settings cannot elect a leader. Run `cached status` to find the missing nodes, and start the stopped ones with their data directories. Do not restart a running node, because its memory may hold the last copy of some keys."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/quorum-loss.md

  - interval: 10s
    input_series:
      - series: cached_cluster_copies_fewest{instance="bad"}
        values: "2x200"
      - series: cached_cluster_copies_wanted{instance="bad"}
        values: "3x200"
      - series: cached_cluster_copies_fewest{instance="good"}
        values: "3x200"
      - series: cached_cluster_copies_wanted{instance="good"}
        values: "3x200"
    alert_rule_test:
      - alertname: CachedCopiesMissing
        eval_time: 14m
      - alertname: CachedCopiesMissing
        eval_time: 16m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "A partition has only 2 replicas according to bad; fault tolerance is reduced"
              remedy: "Start the stopped nodes or add new ones. If a node is permanently lost, run `cached remove NODE --dead` to recreate its replicas on other nodes."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/deployment.md#drain-remove-replace

  - interval: 10s
    input_series:
      - series: cached_cluster_partitions_awaiting_copy{instance="bad"}
        values: "5x20"
      - series: cached_cluster_partitions_awaiting_copy{instance="good"}
        values: "5x2 0x18"
    alert_rule_test:
      - alertname: CachedPartitionsAwaitingCopy
        eval_time: 50s
      - alertname: CachedPartitionsAwaitingCopy
        eval_time: 2m
        exp_alerts:
          - exp_labels:
              severity: critical
              instance: bad
            exp_annotations:
              summary: "5 partitions are waiting for a node whose disk may hold their data, according to bad"
              remedy: "Run `cached status` to find the node. If it is not running, start it with its data directory."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#a-partition-waits-for-a-copy

  - interval: 10s
    input_series:
      - series: cached_cluster_partitions_no_room{instance="bad"}
        values: "5x20"
      - series: cached_cluster_partitions_no_room{instance="good"}
        values: "5x2 0x18"
    alert_rule_test:
      - alertname: CachedReplicaDoesNotFit
        eval_time: 50s
      - alertname: CachedReplicaDoesNotFit
        eval_time: 2m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "5 partitions cannot get a new replica for lack of memory, according to bad; fault tolerance is reduced"
              remedy: "Start the stopped node, raise maxmemory, delete keys or add a node. The rebuild resumes when there is room."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#a-new-replica-does-not-fit

  - interval: 10s
    input_series:
      - series: cached_cluster_nodes_alive{instance="bad"}
        values: "2x20"
      - series: cached_cluster_nodes{instance="bad"}
        values: "3x20"
      - series: cached_cluster_nodes_alive{instance="good"}
        values: "3x20"
      - series: cached_cluster_nodes{instance="good"}
        values: "3x20"
    alert_rule_test:
      - alertname: CachedNodeSilent
        eval_time: 50s
      - alertname: CachedNodeSilent
        eval_time: 2m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "bad can reach only 2 nodes of its cluster"
              remedy: "Run `cached nodes` to find the unreachable nodes. Start those that are not running, or remove them with `cached remove NODE`."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/deployment.md#drain-remove-replace

  - interval: 1m
    input_series:
      - series: cached_cluster_ready{instance="bad"}
        values: "0x20"
      - series: cached_cluster_ready{instance="good"}
        values: "0x5 1x15"
    alert_rule_test:
      - alertname: CachedNodeNotReady
        eval_time: 14m
      - alertname: CachedNodeNotReady
        eval_time: 16m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "bad is not ready to serve clients"
              remedy: "Request `/readyz` on the node's HTTP port to see the reason. If the node is resyncing, follow the progress with `cached status --watch`."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/deployment.md#readiness

  - interval: 10s
    input_series:
      - series: cached_cache_partitions_one_copy{instance="bad"}
        values: "0 5x20 2x20"
      - series: cached_cache_partitions_one_copy{instance="good"}
        values: "0 5x25 0x15"
    alert_rule_test:
      - alertname: CachedCacheHasOneCopy
        eval_time: 5m
      - alertname: CachedCacheHasOneCopy
        eval_time: 5m20s
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "2 cache partitions have only one replica according to bad; another failure could empty them"
              remedy: "Run `cached status` to see how much of the cache is at risk. Start the stopped nodes, or wait for the resync. Do not restart a running node, because its memory may hold the last copy of some keys."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/start/concepts.md#durable-data-and-the-cache

  - interval: 10s
    input_series:
      - series: cached_cache_resets_total{instance="bad"}
        values: "1x3 2x20"
      - series: cached_cache_resets_total{instance="good"}
        values: "2x20"
    alert_rule_test:
      - alertname: CachedCacheRestartedEmpty
        eval_time: 20s
      - alertname: CachedCacheRestartedEmpty
        eval_time: 1m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "Cache partitions lost their replicas and restarted empty according to bad"
              remedy: "Watch the load on your database while the application refills the cache. Run `cached events` to find the nodes that failed."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/start/concepts.md#durable-data-and-the-cache

  - interval: 10s
    input_series:
      - series: cached_cluster_partitions_lost_total{instance="bad"}
        values: "1x3 4x20"
      - series: cached_cluster_partitions_lost_total{instance="good"}
        values: "4x20"
    alert_rule_test:
      - alertname: CachedPartitionsLost
        eval_time: 20s
      - alertname: CachedPartitionsLost
        eval_time: 2m
        exp_alerts:
          - exp_labels:
              severity: critical
              instance: bad
            exp_annotations:
              summary: "Partitions restarted empty according to bad; their keys were lost"
              remedy: "Check the log to see which partitions lost their keys, and why. If you have a backup made with `cached backup`, run `cached restore DIR --missing --keys-only`. Otherwise, let the application refill the cache. Set `appendonly yes` to keep data across a full restart."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/quorum-loss.md

  - interval: 10s
    input_series:
      - series: cached_cluster_replicas_differed_total{instance="bad"}
        values: "0x3 1x20"
      - series: cached_cluster_replicas_differed_total{instance="good"}
        values: "7x20"
    alert_rule_test:
      - alertname: CachedReplicasDiffered
        eval_time: 20s
      - alertname: CachedReplicasDiffered
        eval_time: 2m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "bad found replicas of a partition with different contents"
              remedy: "Report this as a bug and include the log message. A replica that differs from the majority is resynced automatically."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#log-messages

  - interval: 10s
    input_series:
      - series: cached_cluster_followers_behind{instance="bad"}
        values: "4x60"
      - series: cached_cluster_followers_behind{instance="good"}
        values: "4x20 0x3 4x30"
    alert_rule_test:
      - alertname: CachedFollowersBehind
        eval_time: 4m
      - alertname: CachedFollowersBehind
        eval_time: 7m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "4 replicas are lagging behind their leader on bad"
              remedy: "Run `cached partitions` to find the lagging node, then check its CPU, disk and network."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#log-messages

  - interval: 10s
    input_series:
      - series: cached_cluster_clock_off_seconds{instance="bad"}
        values: "-0.3x60"
      - series: cached_cluster_clock_off_seconds{instance="good"}
        values: "0.2x60"
    alert_rule_test:
      - alertname: CachedClockOff
        eval_time: 30s
      - alertname: CachedClockOff
        eval_time: 2m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "The clock of bad is off by 0.30 s; if the error reaches 0.5 s, the node gives up its leaderships"
              remedy: "Correct the clock and check time synchronization (chrony or systemd-timesyncd)."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#log-messages

  - interval: 10s
    input_series:
      - series: cached_cluster_clock_unchecked{instance="bad"}
        values: "1x60"
      - series: cached_cluster_clock_unchecked{instance="good"}
        values: "1 0x59"
    alert_rule_test:
      - alertname: CachedClockUnchecked
        eval_time: 30s
      - alertname: CachedClockUnchecked
        eval_time: 2m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "No other node has confirmed the clock of bad, so it cannot be a leader"
              remedy: "Check that the node can reach the other nodes, that it is not short of CPU, and that the clocks agree."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#log-messages

  - interval: 10s
    input_series:
      - series: cached_cluster_partitions_in_future{instance="bad"}
        values: "5x60"
      - series: cached_cluster_partitions_in_future{instance="good"}
        values: "5 0x59"
    alert_rule_test:
      - alertname: CachedPartitionTimeInFuture
        eval_time: 30s
      - alertname: CachedPartitionTimeInFuture
        eval_time: 2m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "The time of 5 partitions on bad is in the future, so their keys do not expire on time"
              remedy: "Run `cached status`. The repair is automatic once the clocks of all nodes agree."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#log-messages

  - interval: 10s
    input_series:
      - series: cached_cluster_elections_won_total{instance="bad"}
        values: "0+1x300"
      - series: cached_cluster_elections_won_total{instance="good"}
        values: "5x20 13x280"
    alert_rule_test:
      - alertname: CachedElectionsGoOn
        eval_time: 15m
      - alertname: CachedElectionsGoOn
        eval_time: 40m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "bad has been elected leader repeatedly; leaders keep changing, which delays requests"
              remedy: "Check for hung nodes, CPU starvation and network failures. The log names the unreachable nodes."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#log-messages

  - interval: 10s
    input_series:
      - series: cached_cluster_commands_forwarded_total{instance="bad"}
        values: "0+700x500"
      - series: redis_commands_processed_total{instance="bad"}
        values: "0+1000x500"
      - series: cached_cpu_overloaded{instance="bad",source="commands"}
        values: "1x500"
      - series: cached_cluster_commands_forwarded_total{instance="follower"}
        values: "0+1000x500"
      - series: redis_commands_processed_total{instance="follower"}
        values: "0+1000x500"
      - series: cached_cpu_overloaded{instance="follower",source="none"}
        values: "0x500"
      - series: cached_cpu_overloaded{instance="good",source="commands"}
        values: "1x500"
      - series: cached_cluster_commands_forwarded_total{instance="good"}
        values: "0+300x500"
      - series: redis_commands_processed_total{instance="good"}
        values: "0+1000x500"
    alert_rule_test:
      - alertname: CachedCommandsForwarded
        eval_time: 50m
      - alertname: CachedCommandsForwarded
        eval_time: 75m
        exp_alerts:
          - exp_labels:
              severity: info
              instance: bad
            exp_annotations:
              summary: "bad is short of CPU, and forwards most commands to other nodes"
              remedy: "Use a Redis Cluster client, which saves a network hop by sending each command directly to the node that serves its key."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/develop/connecting.md#redis-cluster-clients

  - interval: 10s
    input_series:
      - series: cached_cluster_bus_refused_total{instance="bad"}
        values: "0x3 1x20"
      - series: cached_cluster_bus_refused_total{instance="good"}
        values: "2x20"
    alert_rule_test:
      - alertname: CachedStrangersOnBus
        eval_time: 20s
      - alertname: CachedStrangersOnBus
        eval_time: 2m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "bad refused connections on its bus port (the port for traffic between nodes)"
              remedy: "An unauthenticated peer or a node of another cluster is connecting to the bus port. Find its address in the log, and restrict access with `bus-port-allow`."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/security.md#between-nodes

  - interval: 1m
    input_series:
      - series: cached_cluster_disk_available_bytes{instance="bad"}
        values: "500x20"
      - series: cached_cluster_disk_needed_bytes{instance="bad"}
        values: "1280x20"
      - series: cached_cluster_disk_available_bytes{instance="good"}
        values: "2000x8 500x3 2000x9"
      - series: cached_cluster_disk_needed_bytes{instance="good"}
        values: "1280x20"
    alert_rule_test:
      - alertname: CachedDiskTooSmall
        eval_time: 5m
      - alertname: CachedDiskTooSmall
        eval_time: 11m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "The disk of bad is too small, so it limits the data"
              remedy: "Run `cached doctor` to see the sizes. Enlarge the disk, free up space on it, or store less data."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/sizing.md#disk

  - interval: 10s
    input_series:
      - series: cached_cluster_health_disk_error{instance="bad"}
        values: "0x120"
      - series: cached_cluster_health_disk_hung{instance="bad"}
        values: "1x120"
      - series: cached_cluster_health_disk_error{instance="good"}
        values: "0x120"
      - series: cached_cluster_health_disk_hung{instance="good"}
        values: "1x3 0x117"
    alert_rule_test:
      - alertname: CachedDiskFailed
        eval_time: 30s
      - alertname: CachedDiskFailed
        eval_time: 2m
        exp_alerts:
          - exp_labels:
              severity: critical
              instance: bad
            exp_annotations:
              summary: "bad cannot write to its disk, which is full, failing or hung"
              remedy: "Run `cached status` to see the error. Free up space or repair the disk. The node resumes automatically."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#slow-nodes-and-failing-disks

  - interval: 10s
    input_series:
      - series: cached_cluster_health_stalls{instance="bad"}
        values: "0x120"
      - series: cached_cluster_health_disk_slow{instance="bad"}
        values: "0x120"
      - series: cached_cluster_health_network{instance="bad"}
        values: "1x120"
      - series: cached_cluster_health_lost_leadership{instance="bad"}
        values: "0x120"
      - series: cached_cluster_health_stalls{instance="good"}
        values: "0x120"
      - series: cached_cluster_health_disk_slow{instance="good"}
        values: "0x120"
      - series: cached_cluster_health_network{instance="good"}
        values: "1x3 0x117"
      - series: cached_cluster_health_lost_leadership{instance="good"}
        values: "0x120"
    alert_rule_test:
      - alertname: CachedNodeSlow
        eval_time: 30s
      - alertname: CachedNodeSlow
        eval_time: 2m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "bad is slow, which delays its clients"
              remedy: "Run `cached status` to see the cause. Check the machine for CPU throttling, swapping, disk latency and packet loss."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#slow-nodes-and-failing-disks

  - interval: 10s
    input_series:
      - series: cached_cluster_health_demoted{instance="bad"}
        values: "1x120"
      - series: cached_cluster_health_demoted{instance="good"}
        values: "1x3 0x117"
    alert_rule_test:
      - alertname: CachedNodeDemoted
        eval_time: 10m
      - alertname: CachedNodeDemoted
        eval_time: 16m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "bad has been demoted for a long time, so the other nodes carry its load"
              remedy: "The node is unhealthy or keeps relapsing. Its log names the cause. Repair the machine, or replace it with `cached drain`."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#slow-nodes-and-failing-disks

  - interval: 10s
    input_series:
      - series: cached_cpu_overloaded{instance="bad",source="tls-handshakes"}
        values: "1x12"
      - series: cached_cpu_overloaded{instance="good",source="none"}
        values: "0x12"
    alert_rule_test:
      - alertname: CachedCPUOverloaded
        eval_time: 20s
      - alertname: CachedCPUOverloaded
        eval_time: 2m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
              source: tls-handshakes
            exp_annotations:
              summary: "bad is short of CPU, which delays its clients; the source is tls-handshakes"
              remedy: "Run `cached status` for the fix that suits the source. Do not restart the node, because that can lose keys and makes all its clients reconnect."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/recover/troubleshooting.md#a-node-is-overloaded

  # One node dies, and then the last one. Other jobs are unaffected.
  - interval: 1m
    input_series:
      - series: up{job="prod",instance="bad"}
        values: "1 0x10"
      - series: cached_tls_refused_total{job="prod",instance="bad"}
        values: "0 stale"
      - series: up{job="prod",instance="last"}
        values: "1x5 0x5"
      - series: cached_tls_refused_total{job="prod",instance="last"}
        values: "0x5 stale"
      - series: up{job="cached",instance="good"}
        values: "1x10"
      - series: cached_tls_refused_total{job="cached",instance="good"}
        values: "0x10"
      - series: up{job="memcached",instance="other"}
        values: "0x10"
    alert_rule_test:
      - alertname: CachedNodeDown
        eval_time: 2m
      - alertname: CachedNodeDown
        eval_time: 4m
        exp_alerts:
          - exp_labels:
              severity: warning
              job: prod
              instance: bad
            exp_annotations:
              summary: "Prometheus cannot scrape bad"
              remedy: "Start the node if it is stopped. Otherwise, read the scrape error on the Targets page of Prometheus."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/monitoring.md#alerts
      - alertname: CachedAllNodesDown
        eval_time: 6m
      - alertname: CachedAllNodesDown
        eval_time: 8m
        exp_alerts:
          - exp_labels:
              severity: critical
              job: prod
            exp_annotations:
              summary: "Prometheus cannot scrape any cached node of the job prod"
              remedy: "Start the stopped nodes with their data directories. If they are running, do not restart them: read the scrape error on the Targets page of Prometheus, and check the network, the password and the certificates."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/monitoring.md#alerts

  # Service discovery drops the dead nodes.
  - interval: 1m
    input_series:
      - series: up{job="pods",instance="bad"}
        values: "1 stale"
      - series: cached_tls_refused_total{job="pods",instance="bad"}
        values: "0 stale"
    alert_rule_test:
      - alertname: CachedAllNodesDown
        eval_time: 3m
        exp_alerts:
          - exp_labels:
              severity: critical
              job: pods
            exp_annotations:
              summary: "Prometheus cannot scrape any cached node of the job pods"
              remedy: "Start the stopped nodes with their data directories. If they are running, do not restart them: read the scrape error on the Targets page of Prometheus, and check the network, the password and the certificates."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/monitoring.md#alerts

  # No scrape has ever succeeded.
  - interval: 1m
    input_series:
      - series: up{job="cached",instance="bad"}
        values: "0x5"
    alert_rule_test:
      - alertname: CachedAllNodesDown
        eval_time: 3m
        exp_alerts:
          - exp_labels:
              severity: critical
              job: cached
            exp_annotations:
              summary: "Prometheus cannot scrape any cached node of the job cached"
              remedy: "Start the stopped nodes with their data directories. If they are running, do not restart them: read the scrape error on the Targets page of Prometheus, and check the network, the password and the certificates."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/monitoring.md#alerts
      - alertname: CachedNodeDown
        eval_time: 3m
        exp_alerts:
          - exp_labels:
              severity: warning
              job: cached
              instance: bad
            exp_annotations:
              summary: "Prometheus cannot scrape bad"
              remedy: "Start the node if it is stopped. Otherwise, read the scrape error on the Targets page of Prometheus."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/monitoring.md#alerts

  # No node is configured as a target.
  - interval: 1m
    input_series:
      - series: up{job="memcached",instance="other"}
        values: "1x5"
    alert_rule_test:
      - alertname: CachedAllNodesDown
        eval_time: 3m
        exp_alerts:
          - exp_labels:
              severity: critical
            exp_annotations:
              summary: "Prometheus cannot scrape any cached node"
              remedy: "Start the stopped nodes with their data directories. If they are running, do not restart them: read the scrape error on the Targets page of Prometheus, and check the network, the password and the certificates."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/monitoring.md#alerts

  # One certificate expires, and the other is renewed in time.
  - interval: 1m
    input_series:
      - series: cached_tls_cert_expires_in_seconds{instance="bad",certificate="ca"}
        values: "2500000x65 0x5"
      - series: cached_tls_cert_expires_in_seconds{instance="good",certificate="server"}
        values: "2500000x10 7000000x60"
    alert_rule_test:
      - alertname: CachedCertificateExpiring
        eval_time: 30m
      - alertname: CachedCertificateExpiring
        eval_time: 62m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
              certificate: ca
            exp_annotations:
              summary: "The ca certificate of bad expires within 30 days"
              remedy: "Run `cached doctor` to see which certificates to renew. Nodes load the new files without a restart."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/security.md#certificate-expiry
      - alertname: CachedCertificateExpiryImminent
        eval_time: 62m
      - alertname: CachedCertificateExpiryImminent
        eval_time: 68m
        exp_alerts:
          - exp_labels:
              severity: critical
              instance: bad
              certificate: ca
            exp_annotations:
              summary: "The ca certificate of bad has expired or expires within 3 days"
              remedy: "Renew the certificate now, because new connections fail once it has expired. Nodes load the new files without a restart."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/security.md#certificate-expiry

  - interval: 10s
    input_series:
      - series: redis_errors_total{instance="bad",err="OOM"}
        values: "0+5x30 150x30"
      - series: redis_errors_total{instance="brief",err="OOM"}
        values: "0x6 100x54"
      - series: redis_errors_total{instance="good",err="WRONGTYPE"}
        values: "0+5x60"
    alert_rule_test:
      - alertname: CachedWritesRefused
        eval_time: 1m
      - alertname: CachedWritesRefused
        eval_time: 8m
      - alertname: CachedWritesRefused
        eval_time: 4m
        exp_alerts:
          - exp_labels:
              severity: critical
              instance: bad
              err: OOM
            exp_annotations:
              summary: "bad refuses writes with OOM"
              remedy: "Run `cached status` for the cause and the fix. For OOM, `cached prefixes` shows which keys fill the memory."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/monitoring.md#errors-that-clients-see

  - interval: 10s
    input_series:
      - series: redis_errors_total{instance="bad",err="TRYAGAIN"}
        values: "0+50x60"
      - series: redis_errors_total{instance="failover",err="CLUSTERDOWN"}
        values: "0x30 900x30"
      - series: redis_errors_total{instance="good",err="TRYAGAIN"}
        values: "0+1x60"
      - series: redis_errors_total{instance="good",err="MOVED"}
        values: "0+500x60"
    alert_rule_test:
      - alertname: CachedClientErrors
        eval_time: 4m
      - alertname: CachedClientErrors
        eval_time: 7m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
              err: TRYAGAIN
            exp_annotations:
              summary: "Requests to bad keep failing with TRYAGAIN"
              remedy: "Run `cached status` for the cause and the fix. For authentication and permission errors, `ACL LOG` names the client."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/monitoring.md#errors-that-clients-see

  - interval: 10s
    input_series:
      - series: cached_memory_protected_ratio{instance="bad"}
        values: "0.5x12 0.75x60"
      - series: cached_memory_protected_ratio{instance="burst"}
        values: "0.1x24 0.9x6 0.1x40"
      - series: cached_memory_protected_ratio{instance="good"}
        values: "0.69x72"
    alert_rule_test:
      - alertname: CachedProtectedDataHigh
        eval_time: 3m
      - alertname: CachedProtectedDataHigh
        eval_time: 5m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "Keys that cannot be evicted take 75% of the memory for data on bad; writes fail when they fill it"
              remedy: "Run `cached doctor`, which names the largest prefix and any eviction rule that matches no key. Raise maxmemory, delete keys, or let consumers work off a backlog."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/memory.md#protect-keys-from-eviction

  - interval: 10s
    input_series:
      - series: cached_db_used_bytes{instance="bad",db="db2"}
        values: "50x12 90x60"
      - series: cached_db_quota_bytes{instance="bad",db="db2"}
        values: "100x72"
      - series: cached_db_used_bytes{instance="good",db="db0"}
        values: "90x72"
      - series: cached_db_quota_bytes{instance="good",db="db0"}
        values: "0x72"
      - series: cached_db_used_bytes{instance="good",db="db1"}
        values: "99x72"
      - series: cached_db_quota_bytes{instance="good",db="db1"}
        values: "100x72"
      - series: cached_db_evicted_total{instance="good",db="db1"}
        values: "0+1x72"
    alert_rule_test:
      - alertname: CachedQuotaNearlyFull
        eval_time: 3m
      - alertname: CachedQuotaNearlyFull
        eval_time: 5m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
              db: db2
            exp_annotations:
              summary: "db2 uses 90% of its quota on bad; its writes fail at 100%"
              remedy: "Run `cached app list` to find the application. Let its consumers work off a backlog, or raise the quota with `cached app resize`."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/applications.md#watch-and-resize

  - interval: 10s
    input_series:
      - series: cached_evicted_queues_total{instance="bad"}
        values: "0x12 1x120"
      - series: cached_evicted_queues_total{instance="good"}
        values: "0x132"
    alert_rule_test:
      - alertname: CachedQueuesEvicted
        eval_time: 1m
      - alertname: CachedQueuesEvicted
        eval_time: 20m
      - alertname: CachedQueuesEvicted
        eval_time: 4m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: bad
            exp_annotations:
              summary: "bad evicted lists or streams; if they were queues, their jobs are lost"
              remedy: "Limit eviction to cached data with the `evict` setting, or protect the queues with `PREFIX SET name POLICY noeviction`. If all keys are cached data, set `evict all`."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/monitoring.md#errors-that-clients-see

  - interval: 1m
    input_series:
      - series: cached_mirror_stalled{instance="cut",mirror="west"}
        values: "1x10"
      - series: cached_mirror_lag_seconds{instance="cut",mirror="west"}
        values: "0+60x10"
      - series: cached_mirror_stalled{instance="slow",mirror="west"}
        values: "0x10"
      - series: cached_mirror_lag_seconds{instance="slow",mirror="west"}
        values: "90x10"
      - series: cached_mirror_keys_refused{instance="full",mirror="west"}
        values: "7x10"
      - series: cached_mirror_stalled{instance="good",mirror="west"}
        values: "0 1 0 0 0 1 0x5"
      - series: cached_mirror_lag_seconds{instance="good",mirror="west"}
        values: "0.1 60 120 0.1x8"
      - series: cached_mirror_keys_refused{instance="good",mirror="west"}
        values: "0 3 3 0x8"
    alert_rule_test:
      - alertname: CachedMirrorStalled
        eval_time: 1m
      - alertname: CachedMirrorStalled
        eval_time: 8m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: cut
              mirror: west
            exp_annotations:
              summary: "cut cannot send changes to the target of mirror west; sessions that end here stay valid there"
              remedy: "Run `cached mirrors` for the cause. If the target has come back empty, or has new hosts or a new CA, run `cached connect` again."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/mirrors.md#fail-over-between-regions
      - alertname: CachedMirrorBehind
        eval_time: 1m
      - alertname: CachedMirrorBehind
        eval_time: 8m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: slow
              mirror: west
            exp_annotations:
              summary: "Mirror west on slow is 1m 30s behind; a failover would lose these changes"
              remedy: "If the mirror is new or its link was down, wait for it to catch up. Otherwise, lower the write rate or add bandwidth between the clusters."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/mirrors.md
      - alertname: CachedMirrorKeysRefused
        eval_time: 1m
      - alertname: CachedMirrorKeysRefused
        eval_time: 8m
        exp_alerts:
          - exp_labels:
              severity: warning
              instance: full
              mirror: west
            exp_annotations:
              summary: "The target of mirror west refuses 7 keys from full"
              remedy: "Run `cached mirrors` to see the target's error, and resolve it there. The mirror retries the keys automatically."
              runbook_url: https://github.com/cachedserver/cached/blob/main/docs/operate/mirrors.md#refused-keys
