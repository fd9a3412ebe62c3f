package config

func clientSettings() []Setting {
	return []Setting{
		{Name: "maxclients", Kind: Int(1, 1<<32-1), Default: "10000", Common: true,
			Doc: "Maximum number of connected clients. The server lowers this value if the open file limit is too small."},
		{Name: "client-output-buffer-limit", Kind: Output(), Default: "normal 0 0 0 replica 268435456 67108864 60 pubsub 33554432 8388608 60",
			Doc: "Output buffer limits per client class. Each class has a hard limit, a soft limit and a number of seconds. A client is disconnected as soon as its buffer exceeds the hard limit. It is also disconnected if its buffer stays above the soft limit for that number of seconds."},
		{Name: "client-query-buffer-limit", Kind: Memory(1<<20, maxInt64), Default: "1gb",
			Doc: "Maximum size of the buffer that holds a client's partly received commands."},
		{Name: "maxmemory-clients", Kind: MaxmemoryShare(), Default: "0", Local: true,
			Doc: "Maximum total size of all client buffers, in bytes or as a percentage of maxmemory. When the total exceeds this limit, the node disconnects clients, starting with the one that has the largest buffers. 0 means half of maxmemory, and also lets a full node disconnect stalled clients earlier. If maxmemory is 0 too, there is no limit."},
		{Name: "proto-max-bulk-len", Kind: Memory(1<<20, maxInt64), Default: "512mb",
			Doc: "Maximum size of a single command argument."},
		{Name: "tracking-table-max-keys", Kind: Int(0, maxInt64), Default: "1000000",
			Doc: "Maximum number of keys tracked for client-side caching. The tracked keys are also limited to 1/32 of maxmemory. Beyond either limit, the node invalidates some of them."},
		{Name: "databases", Kind: Int(1, maxInt), Default: "16", Fixed: true, Common: true,
			Doc: "Number of databases available to SELECT."},
		{Name: "cluster-port-events", Kind: Enum("all", "local"), Default: "all", Ours: true,
			Doc: "Which keyspace notifications a subscriber on the cluster port receives. With \"all\", it receives the events of the whole cluster. With \"local\", it receives only the events of the master that it is connected to, as in Redis Cluster. Use \"local\" for clients that subscribe on every master, such as Redisson."},
		{Name: "notify-keyspace-events", Kind: Events(), Default: "",
			Doc: "Classes of keyspace events to publish. An empty value disables notifications."},
		{Name: "busy-reply-threshold", Alias: "lua-time-limit", Kind: Int(0, maxInt64), Default: "5000", Unit: "milliseconds",
			Doc: "How long a script can run before other clients receive BUSY errors. 0 disables BUSY errors."},
		{Name: "io-coalescing", Kind: Bool(), Default: "no", Ours: true, Local: true,
			Doc: "Saves CPU time under heavy load by pausing for 60 microseconds to collect requests into larger batches. A network thread pauses only when it receives over 20,000 requests per second from many clients. The pauses reduce that thread's CPU time by about 14 percent, but add about 60 microseconds to the median latency."},
		{Name: "io-threads", Kind: Int(1, 128), Default: "1", Fixed: true, NoEffect: "the number of event loops depends on the CPU count; to run fewer loops, set GOMAXPROCS"},
		{Name: "io-threads-do-reads", Kind: Bool(), Default: "no", Fixed: true, NoEffect: "every event loop handles both reads and writes"},
	}
}
