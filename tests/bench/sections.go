package main

// section is the text of one chapter on the page.
type section struct {
	title  string
	method string // before the results
	notes  string // after the results: their interpretation and limitations
	chart  bool   // plot the throughput ratios
	omit   string // regular expression for "workload; baseline": matching rows are left out of the table
}

const pageIntro = `# Benchmarks

` + "`make bench`" + ` generates this page. [benchmarks.json](benchmarks.json) holds the individual runs and the rows that the tables omit.

## Method

Clients and servers run on the same machine and connect over loopback. cached and its baseline are measured in pairs of
consecutive runs, in alternating order. The baseline is Redis unless a section names another one.

A cell such as "50,000 (1.20×)" shows cached's median result and, in parentheses, how it compares with the baseline. That ratio is calculated for each pair of runs, and the median is shown.
Throughput differences below 15 % are within the noise. A cell such as "120 vs 180" shows cached's result and the baseline's.
CPU time is the user and system time of all server threads, read from ` + "`/proc/PID/task/*/schedstat`" + `.
`

const pageCommands = "\n## Running the benchmarks\n\n```sh not-run=long" + `
make peers                            # install Redis, Valkey and memcached
make bench                            # all chapters: about three hours, as root
go run ./tests/bench -only headline   # one chapter; the others keep their results
go run ./tests/bench -only steady -workloads zipf -policies lru -maxmemory 256mb
go run ./tests/bench -render          # regenerate this page from benchmarks.json
` + "```\n\n`-help` lists the chapters and options. The recorded traces are not in the repository; set `CACHED_TRACES` to their directory.\n"

const traceCredits = "The oltp and p3 traces are from N. Megiddo and D. S. Modha, *ARC: A Self-Tuning, Low Overhead Replacement Cache*, FAST 03. " +
	"The scarab-recs trace is from Scarab Research, published with the simulator of ben-manes/caffeine (Apache-2.0). " +
	"Their keys are renumbered and their value sizes are synthetic.\n"

var sections = map[string]section{
	"headline": {
		title: "Comparison with current Redis and Valkey",
		method: "All three servers are measured in one interleaved run, with default threading and without persistence. " +
			"A single-threaded client uses 100,000 keys. Three cached nodes are compared with a primary that has two asynchronous replicas. " +
			"Memory is measured once, as described in [Memory per key](#memory-per-key).",
	},
	"steady": {
		title: "Hit ratio of a full cache",
		method: "A look-aside client pipelines 200 GETs and then sets the keys that missed. Every deployment receives the same requests. " +
			"The cluster has three replicas of 16 partitions, and the client sends its batches to each node's client port in turn. " +
			"Measurement starts after the client has written at least ten times `maxmemory`.\n\n" +
			"The zipf workload draws keys from a Zipf 0.9 distribution, with log-uniform value sizes from 50 B to 64 KiB. " +
			"Recorded traces are looped, and their values are scaled and capped at 64 KiB. Each working set is about ten times `maxmemory`.",
		notes: "This replay runs at full speed, which puts Redis at a disadvantage: its LRU clock counts seconds and its LFU counters decay once per minute. " +
			"The failover benchmark uses a paced replay.",
	},
	"failover": {
		title: "Hit ratio during a failover",
		method: "The look-aside client replays a workload at a fixed rate and sends the same requests to all deployments at the same pace. The first third of the run is warm-up. " +
			"Halfway through, one cluster node is killed with SIGKILL while writes are in flight. It restarts without data at the end of the shaded period. " +
			"The client uses the two surviving nodes until the restarted node leads partitions again, and it never retries a request.",
	},
	"throughput": {
		title:  "Single-node throughput",
		method: "`redis-benchmark` reads and writes 100,000 existing keys and reports throughput and p99 latency. Both servers stay running during all pairs.",
		notes: "Without pipelining, cached is no faster than Redis. Both servers spend 90 % of their time in one `recv` and one `send` per request, " +
			"and the benchmark client is the bottleneck. io_uring saves only 4 % of CPU time, so cached does not use it. " +
			"`io-coalescing yes` waits briefly to handle more requests per poll. It is off by default because it adds about 60 µs to the median latency at a fixed request rate.",
		chart: true,
		omit:  `500 conns|1024 B, 50 conns(;|, pipeline 16)|64 B.*pipeline 64`,
	},
	"families": {
		title:  "Collections",
		method: "`redis-benchmark` runs one command at a time. Commands that add elements start with an empty collection; commands that remove elements start with a full one.",
		notes: "For pipelined LPUSH and ZRANGE, the benchmark client is the bottleneck: even a stub server that returns a constant reply is no faster. " +
			"A large collection is stored as a tree of compact memory pages, and each level of the tree adds one memory access to a lookup.",
		chart: true,
		omit:  `.`,
	},
	"documents": {
		title:  "JSON and Bloom filters",
		method: "Each command is compared with the plain command that an application would otherwise use, on the same cached node. The 1 KB documents are distinct shop orders.",
		notes:  "JSON.SET is slower than SET because it parses and validates the document. Pipelining makes this cost more visible.",
		omit:   `pipeline 64|BF.*conns;`,
	},
	"scripts": {
		title:  "Scripts",
		method: "`redis-benchmark` calls each script with EVALSHA. In the lock test, 70 % of the locks are held.",
		notes:  "Pure computation is slower than in Redis. Long scripts reach a higher throughput because cached runs scripts on different keys in parallel.",
	},
	"idle": {
		title:  "Idle connections",
		method: "The result is the growth of the server's RSS per connection. It excludes the kernel's socket memory.",
	},
	"perkey": {
		title: "Memory per key",
		method: "One pipelined connection loads 20-byte keys. The result is the growth of RSS per key after the server has settled. " +
			"Both servers have an eviction policy and a `maxmemory` that they do not reach.",
		omit: `^10? M keys`,
	},
	"drift": {
		title:  "Memory when value sizes change",
		method: "With `maxmemory 200mb`, two million keys are written with 64-byte values, then overwritten with 200 bytes, and then with 90 bytes. RSS is sampled every 50 ms.",
	},
	"stalls": {
		title: "Latency during background work",
		method: "A probe sends a GET every millisecond while another connection triggers the work. If a stall keeps the probe from sending a request on time, that delay is included in the request's latency. " +
			"The last column is the CPU time of the longest event loop iteration, as reported by INFO.",
		notes: "On a machine with few cores, the highest percentiles include delays from the kernel's scheduler.",
	},
	"large": {
		title:  "Large values",
		method: "A probe sends a GET every millisecond while another connection runs one large command.",
		notes:  "A large string stays in the buffer that received it. Other types are copied under a lock, so a large HSET delays other clients.",
	},
	"sdk": {
		title: "Go client",
		method: "The benchmark process reads 100-byte values with the `client` package. Unlike `Get`, `GetOrLoad` also fetches the value's age, " +
			"requests a lease in case of a miss, and tracks concurrent callers so that they can share one load.",
	},
	"trace": {
		title: "Hit ratio over the wire",
		method: "One connection replays a trace once against a small, initially empty node. After a miss, it sends a SET together with the next GET. " +
			"Redis uses the better of `allkeys-lru` and `allkeys-lfu`.",
		notes: "Where memcached has the higher hit ratio, it uses about twice the RSS for the same configured limit.",
	},
	"cluster": {
		title: "Three nodes",
		method: "A default three-node cluster is compared with a Redis primary that has two replicas. " +
			"A single-threaded client uses 100,000 keys and sends each request to the key's leader, unless the row says otherwise. " +
			"This client is used because `redis-benchmark` is slower and cannot send WAIT. A SET and its `WAIT 1` count as one operation; " +
			"WAIT is either sent after the SET's reply or pipelined with the SET. Pipelined workloads are measured three times as often, because their p99 varies more. " +
			"The *minimal relay* is a test server that shows the highest replication rate that this machine can reach. It stores nothing, forwards requests to two followers, and replies after the first acknowledgement.",
		notes: "A replicated write costs more than in Redis, because cached waits for a majority and Redis replicates asynchronously. " +
			"With 50 connections, the nodes spend about 50 % of their CPU time in the kernel. Applying the writes on all three replicas takes about 17 %, and Raft's main loop takes about 5 %.\n\n" +
			"The p99 of linearizable GET is high because three busy nodes and the client share two cores. " +
			"With one partition, only one node serves reads. This improves the p99 latency, but reduces the throughput of pipelined reads. One partition also needs fewer log entries and messages for writes.",
		omit: `^redis-benchmark|16,384|one conn;.*(relay|pipelined)|^SET.*pipeline 16(, |;.*WAIT)`,
	},
	"distance": {
		title: "Three nodes with network delay",
		method: "Each server runs in its own network namespace. A benchmark thread delays every packet between servers, in both directions, but not the client's packets. " +
			"That thread shares the cores, and its CPU time is not counted. The table omits asynchronous Redis, which does not wait for the network and is faster.",
		notes: "Without pipelining, each of the 16 partitions receives few writes at a time. Most writes therefore need their own log entry, and CPU time becomes the bottleneck. Waiting longer to batch more writes does not help. " +
			"Scripts cost more because the leader runs them before it replicates their writes. Writes to a full cache cost more because evictions add log entries. RPUSH followed by BLPOP is two replicated writes.",
		omit: `; redis$|relay|0\.2 ms|^SET 100 B, (50 conns|one conn), 1 ms.*pipelined|(one conn|pipeline 16), 5 ms`,
	},
	"transactions": {
		title: "Transactions across partitions",
		method: "Each request writes two keys in a default three-node cluster. The baseline gives both keys the same `{tag}`. " +
			"In the row with network delay, the two partitions have different leaders and the client connects to the node that coordinates the transaction.",
		notes: "An EXEC across two partitions needs three log entries and three round trips instead of one. " +
			"Scripts are slower still, because each call to another partition is a round trip. For that reason, each script is committed separately, whereas concurrent transactions are committed in batches.",
	},
	"durable": {
		title:  "Durable writes",
		method: "All servers run with `appendonly yes`. One node is compared with one Redis, and three nodes with a Redis primary that has two replicas.",
		notes:  "The cluster replies after a majority has logged the write, and here all three nodes share one disk. Redis replies after the primary's own write.",
	},
	"idlenodes": {
		title:  "Idle nodes",
		method: "Three nodes and a Redis primary with two replicas run without clients. Both are measured in the same 6-second periods, starting 12 seconds after startup.",
	},
	"join": {
		title: "Adding a node",
		method: "A fourth node joins three nodes that hold 1 GiB of 1 KiB values. Meanwhile, 50 connections send 100-byte GETs and SETs at a fixed rate, 30 % of the cluster's capacity. " +
			"Latency is measured from the time at which each request was scheduled to be sent. Afterwards, the benchmark verifies all acknowledged writes and compares the replicas. " +
			"As the baseline, a third replica joins a Redis primary under the same load, using diskless sync without delay or compression.",
		notes: "A resync raises client latency more than in Redis, which sends its snapshot from a separate process and never makes writes wait for a replica. " +
			"`fill-rate` limits the transfer to leave CPU time for clients. Without that limit, the receiver spends half of its time in the kernel allocating memory on this virtual machine.",
		omit: `relative to|0.: (time to first|client p99 before)`,
	},
	"mirrors": {
		title: "Mirroring to another cluster",
		method: "Three nodes mirror 100-byte sessions to a one-node cluster, all with `maxmemory 512mb`. To measure lag, a probe writes a key every 20 ms and polls the target every 20 ms. " +
			"The clusters are then disconnected for ten minutes while the sessions are overwritten repeatedly.",
	},
	"unmirrored": {
		title:  "Mirror overhead for other keys",
		method: "Three nodes mirror one prefix, and the client writes only keys outside that prefix.",
	},
}
