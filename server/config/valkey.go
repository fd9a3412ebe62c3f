package config

// valkeySettings are those that Valkey has and Redis 7.2 has not.
func valkeySettings() []Setting {
	const (
		announced = "use \"advertise\" to set the address announced to cluster clients"
		ownWays   = "the event loops need no manual tuning"
		testing   = "used only by Valkey's test suite"
	)
	return []Setting{
		{Name: "hide-user-data-from-log", Kind: Bool(), Default: "yes", Hidden: true, NoEffect: "the server log never contains values"},
		{Name: "dual-channel-replication-enabled", Kind: Bool(), Default: "no", Hidden: true, NoEffect: "replication always uses a single connection"},
		{Name: "extended-redis-compatibility", Kind: Bool(), Default: "no", Hidden: true, NoEffect: "the server always replies as Redis does"},
		{Name: "availability-zone", Kind: Text("a name"), Hidden: true, NoEffect: "use the \"zone\" setting instead"},
		{Name: "client-default-resp", Kind: Int(2, 3), Default: "2", Fixed: true, Hidden: true, NoEffect: "clients select the RESP version with HELLO"},
		{Name: "cluster-announce-client-ipv4", Kind: Text("an address"), Hidden: true, NoEffect: announced},
		{Name: "cluster-announce-client-ipv6", Kind: Text("an address"), Hidden: true, NoEffect: announced},
		{Name: "cluster-blacklist-ttl", Kind: Int(0, maxInt64), Default: "60", Unit: "seconds", Hidden: true, NoEffect: "a removed node can rejoin as a new member"},
		{Name: "cluster-ping-interval", Kind: Int(0, maxInt64), Default: "0", Unit: "milliseconds", Hidden: true, NoEffect: "nodes check each other's health at a built-in interval"},
		{Name: "events-per-io-thread", Kind: Int(0, maxInt), Default: "2", Hidden: true, NoEffect: ownWays},
		{Name: "prefetch-batch-max-size", Kind: Int(0, 128), Default: "16", Hidden: true, NoEffect: ownWays},
		{Name: "log-timestamp-format", Kind: Enum("legacy", "iso8601", "milliseconds"), Default: "legacy", Hidden: true, NoEffect: "log timestamps always use RFC 3339"},
		{Name: "unixsocketgroup", Kind: Text("a group"), Fixed: true, Hidden: true, NoEffect: "the socket file belongs to the server's group; set its permissions with unixsocketperm"},
		{Name: "enable-debug-assert", Kind: Bool(), Default: "no", Fixed: true, Hidden: true, NoEffect: testing},
		{Name: "debug-context", Kind: Text("any text"), Hidden: true, NoEffect: testing},
		{Name: "req-res-logfile", Kind: Text("a path"), Fixed: true, Hidden: true, NoEffect: testing},
	}
}
