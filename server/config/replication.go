package config

// replicationSettings are those of Redis's own replication and cluster, which
// work otherwise here.
func replicationSettings() []Setting {
	const (
		streamed = "a full sync is always diskless if the replica supports it"
		eachOwn  = "a full sync always starts immediately, with a separate snapshot for each replica"
		majority = "failover needs no staleness limit, because a majority of the replicas acknowledges every write"
		placed   = "the cluster handles replica placement and failover automatically"
	)
	return []Setting{
		{Name: "replicaof", Alias: "slaveof", Kind: Words("a host and a port, or \"no one\"", 2, checkReplicaOf), Fixed: true,
			Doc: "Host and port of a master to replicate from: Redis, Valkey or another \"cached\" server."},
		{Name: "masterauth", Valkey: "primaryauth", Kind: password("a password"), Secret: true,
			Doc: "Password for authenticating to the master."},
		{Name: "masteruser", Valkey: "primaryuser", Kind: Text("a name"),
			Doc: "User name for authenticating to the master."},
		{Name: "min-replicas-to-write", Alias: "min-slaves-to-write", Kind: Int(0, maxInt), Default: "0",
			Doc: "Minimum number of replicas required to accept writes. It does not apply to cache databases."},
		{Name: "min-replicas-max-lag", Alias: "min-slaves-max-lag", Kind: Int(0, maxInt), Default: "10", Unit: "seconds",
			Doc: "A replica counts towards min-replicas-to-write only if its lag is within this limit."},
		{Name: "replica-serve-stale-data", Alias: "slave-serve-stale-data", Kind: Bool(), Default: "yes",
			Doc: "Lets a replica serve reads while it is disconnected from the master."},
		{Name: "replica-read-only", Alias: "slave-read-only", Kind: Bool(), Default: "yes",
			Doc: "Refuses writes on replicas."},
		{Name: "replica-ignore-maxmemory", Alias: "slave-ignore-maxmemory", Kind: Bool(), Default: "yes",
			Doc: "Disables eviction on a replica, so that only the master evicts keys. With the value \"no\", the replica also evicts keys, using its own maxmemory-policy."},
		{Name: "replica-ignore-disk-write-errors", Kind: Bool(), Default: "no", NoEffect: "after a disk write error, a replica always reports the error and keeps replicating"},
		{Name: "replica-lazy-flush", Alias: "slave-lazy-flush", Kind: Bool(), Default: "no", Harmless: always, NoEffect: "a replica always frees its old data before a full sync"},
		{Name: "replica-priority", Alias: "slave-priority", Kind: Int(0, maxInt), Default: "100", NoEffect: placed},
		{Name: "replica-announced", Kind: Bool(), Default: "yes", NoEffect: placed},
		{Name: "replica-announce-ip", Alias: "slave-announce-ip", Kind: Text("an address"),
			Doc: "IP address that a replica reports to its master as its own."},
		{Name: "replica-announce-port", Alias: "slave-announce-port", Kind: Int(0, 65535), Default: "0",
			Doc: "Port that a replica reports to its master as its own."},
		{Name: "repl-timeout", Kind: Int(1, maxInt), Default: "60", Unit: "seconds",
			Doc: "Timeout for an unresponsive replication link."},
		{Name: "repl-ping-replica-period", Alias: "repl-ping-slave-period", Kind: Int(1, maxInt), Default: "10", Unit: "seconds",
			Doc: "Time between pings to replicas."},
		{Name: "repl-backlog-size", Kind: Memory(1, maxInt64), Default: "1mb",
			Doc: "Size of the backlog used for partial resync of reconnecting replicas."},
		{Name: "repl-backlog-ttl", Kind: Int(0, maxInt64), Default: "3600", Unit: "seconds",
			Doc: "Time to keep the replication backlog after the last replica disconnects."},
		{Name: "repl-disable-tcp-nodelay", Kind: Bool(), Default: "no", NoEffect: "pending data is always sent immediately"},
		{Name: "repl-diskless-sync", Kind: Bool(), Default: "yes", NoEffect: streamed},
		{Name: "repl-diskless-sync-delay", Kind: Int(0, maxInt), Default: "5", Unit: "seconds", NoEffect: eachOwn},
		{Name: "repl-diskless-sync-max-replicas", Kind: Int(0, maxInt), Default: "0", NoEffect: eachOwn},
		{Name: "repl-diskless-load", Kind: Enum("disabled", "on-empty-db", "swapdb"), Default: "disabled", NoEffect: "a replica always flushes its data and loads directly from the socket"},
		{Name: "propagation-error-behavior", Kind: Enum("ignore", "panic", "panic-on-replicas"), Default: "ignore",
			Doc: "What a replica does when a command from its master fails. With the value \"ignore\", the node logs the error and continues. The values \"panic\" and \"panic-on-replicas\" stop replication."},
		{Name: "replica-skip-unknown-commands", Kind: Bool(), Default: "no", Ours: true,
			Doc: "Makes a replica skip any unsupported command that its master sends, instead of stopping replication. The node counts the skipped commands."},
		{Name: "cluster-config-file", Kind: fileName(), Default: "nodes.conf", Fixed: true, NoEffect: placed},
		{Name: "cluster-node-timeout", Kind: Int(0, maxInt64), Default: "15000", Unit: "milliseconds", NoEffect: placed},
		{Name: "cluster-migration-barrier", Kind: Int(0, maxInt), Default: "1", NoEffect: placed},
		{Name: "cluster-allow-replica-migration", Kind: Bool(), Default: "yes", NoEffect: placed},
		{Name: "cluster-replica-validity-factor", Alias: "cluster-slave-validity-factor", Kind: Int(0, maxInt), Default: "10", NoEffect: majority},
		{Name: "cluster-replica-no-failover", Alias: "cluster-slave-no-failover", Kind: Bool(), Default: "no", NoEffect: placed},
		{Name: "cluster-require-full-coverage", Kind: Bool(), Default: "yes", NoEffect: "partitions that have a quorum always remain available"},
		{Name: "cluster-allow-reads-when-down", Kind: Bool(), Default: "no", NoEffect: "each connection chooses its read consistency with CLIENT CONSISTENCY"},
		{Name: "cluster-allow-pubsubshard-when-down", Kind: Bool(), Default: "yes", NoEffect: "sharded pub/sub is always available"},
		{Name: "cluster-link-sendbuf-limit", Kind: Memory(0, maxInt64), Default: "0", NoEffect: "connections between nodes have a built-in buffer limit"},
		// Fixed, unlike in Redis: the nodes agree upon each other's addresses when one joins.
		{Name: "cluster-announce-ip", Kind: Text("an address"), Fixed: true,
			Doc: "IP address to announce to nodes and clients if the \"advertise\" setting is empty."},
		{Name: "cluster-announce-hostname", Kind: Text("a host name"), Fixed: true,
			Doc: "Host name to announce to nodes and clients if the \"advertise\" setting is empty. It takes precedence over cluster-announce-ip."},
		{Name: "cluster-announce-human-nodename", Kind: Text("a name"), NoEffect: "use node-id instead"},
		{Name: "cluster-announce-port", Kind: Int(0, 65535), Default: "0", Fixed: true,
			Doc: "Port announced to cluster clients. If the value is 0, the node announces its cluster-port."},
		{Name: "cluster-announce-replica-port", Kind: Int(0, 65535), Default: "0", Fixed: true, Ours: true,
			Doc: "Public port that is forwarded to cluster-replica-port. If the value is 0, the node announces cluster-replica-port itself, or no replica if cluster-announce-port differs from cluster-port."},
		{Name: "cluster-announce-tls-port", Kind: Int(0, 65535), Default: "0", NoEffect: "there is no separate TLS port for cluster clients; use cluster-announce-port"},
		{Name: "cluster-announce-bus-port", Kind: Int(0, 65535), Default: "0", NoEffect: "nodes always announce their bus-port"},
		{Name: "cluster-preferred-endpoint-type", Kind: Enum("ip", "hostname", "unknown-endpoint"), Default: "ip", NoEffect: "the \"advertise\" setting always determines the host that is announced to clients"},
	}
}

func checkReplicaOf(words []string) error {
	if len(words) == 1 {
		return errWords
	}
	return nil
}
