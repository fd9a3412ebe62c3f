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

` + "`make bench`" + ` generates this page. For individual runs and additional workloads, see [benchmarks.json](benchmarks.json).

## Method

Clients and servers run on the same machine and connect over loopback. Runs come in pairs: one for cached and one for a baseline server. The order alternates between pairs. The baseline is Redis unless a section says otherwise.

In a cell such as "50,000 (1.20×)", the first number is cached's median result. The number in parentheses is the ratio of cached to the baseline. The tables show the median ratio over all pairs of runs.
Throughput differences below 15 % are within the noise. A cell such as "120 vs 180" means 120 for cached and 180 for the baseline.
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
	"In these traces, the keys are renumbered and the value sizes are synthetic.\n"

var sections = map[string]section{
	"headline": {
		title: "Comparison with current Redis and Valkey",
		method: "All three servers are measured in one interleaved run, with default threading and without persistence. " +
			"A single-threaded client uses 100,000 keys. Three cached nodes are compared with a primary that has two asynchronous replicas. " +
			"Memory is measured once, as described in [Memory per key](#memory-per-key).",
	},
	"steady": {
		title: "Hit ratio of a full cache",
		method: "The client uses the look-aside pattern: it pipelines 200 GETs, then sends a SET for each key that missed. Every deployment receives the same requests. " +
			"The cluster has 16 partitions with three replicas each. The client sends its batches to each node's client port in turn. " +
			"Measurement starts after the client has written at least ten times `maxmemory`.\n\n" +
			"The zipf workload draws keys from a Zipf 0.9 distribution. Value sizes are log-uniform, from 50 B to 64 KiB. " +
			"Recorded traces are replayed repeatedly. Their value sizes are scaled, up to a maximum of 64 KiB. Each working set is about ten times `maxmemory`.",
		notes: "This replay runs at full speed, which puts Redis at a disadvantage. Redis's LRU clock has a resolution of one second, and its LFU counters decay once per minute. " +
			"The failover benchmark sends requests at a fixed rate instead.",
	},
	"failover": {
		title: "Hit ratio during a failover",
		method: "The look-aside client replays a workload at a fixed rate. All deployments receive the same requests at the same rate. The first third of the run is warm-up. " +
			"Halfway through, one cluster node is killed with SIGKILL while writes are in flight. The node later restarts without data. The shaded area in the chart shows when the node is down. " +
			"The client uses the two surviving nodes until the restarted node leads partitions again. The client never retries a request.",
	},
	"throughput": {
		title:  "Single-node throughput",
		method: "`redis-benchmark` reads and writes 100,000 existing keys and reports throughput and p99 latency. Neither server is restarted between runs.",
		notes: "Without pipelining, cached is no faster than Redis. Both servers spend 90 % of their time in system calls: one `recv` and one `send` per request. The benchmark client is the bottleneck. io_uring saves only 4 % of CPU time, so cached does not use it. " +
			"`io-coalescing yes` makes the server wait briefly, so that it can handle more requests at once. At a fixed request rate, coalescing adds about 60 µs to the median latency. The setting is therefore off by default.",
		chart: true,
		omit:  `500 conns|1024 B, 50 conns(;|, pipeline 16)|64 B.*pipeline 64`,
	},
	"families": {
		title:  "Collections",
		method: "`redis-benchmark` runs one command at a time. Commands that add elements start with an empty collection; commands that remove elements start with a full one.",
		notes: "For pipelined LPUSH and ZRANGE, the benchmark client is the bottleneck. Even a stub server that returns a constant reply is no faster. " +
			"A large collection is stored as a tree of compact memory pages. Each level of the tree adds one memory access to a lookup.",
		chart: true,
		omit:  `.`,
	},
	"documents": {
		title:  "JSON and Bloom filters",
		method: "Each JSON or Bloom command is compared with its usual alternative, such as SET for JSON.SET. Both commands run on the same cached node. Each 1 KB document describes a different shop order.",
		notes:  "JSON.SET is slower than SET because it parses and validates the document. Pipelining makes this cost more visible.",
		omit:   `pipeline 64|BF.*conns;`,
	},
	"scripts": {
		title:  "Scripts",
		method: "`redis-benchmark` calls each script with EVALSHA. In the test that releases locks, 70 % of the locks are held.",
		notes:  "Scripts that only do calculations run more slowly than in Redis. cached runs scripts in parallel if they use different keys. Long scripts therefore reach a higher throughput than in Redis.",
	},
	"idle": {
		title:  "Idle connections",
		method: "The result is the growth of the server's RSS per connection. It excludes the kernel's socket memory.",
	},
	"perkey": {
		title: "Memory per key",
		method: "One pipelined connection loads 20-byte keys. The result is the growth of RSS per key after the server has settled. " +
			"Eviction is enabled on both servers, but memory use stays below `maxmemory`.",
		omit: `^10? M keys`,
	},
	"drift": {
		title:  "Memory when value sizes change",
		method: "With `maxmemory 200mb`, two million keys are written with 64-byte values. The keys are then overwritten twice: first with 200-byte values, then with 90-byte values. RSS is sampled every 50 ms.",
	},
	"stalls": {
		title: "Latency during background work",
		method: "A probe sends a GET every millisecond while another connection triggers the background work. Latency is measured from each request's scheduled send time, so it includes any delay in sending. " +
			"The last column is the CPU time of the longest event loop iteration, as reported by INFO.",
		notes: "On a machine with few cores, the highest percentiles include delays from the kernel's scheduler.",
	},
	"large": {
		title:  "Large values",
		method: "A probe sends a GET every millisecond while another connection runs one large command.",
		notes:  "cached stores a large string without copying it out of the receive buffer. For other data types, cached holds a lock while it copies the value, so a large HSET delays other clients.",
	},
	"sdk": {
		title:  "Go client",
		method: "The benchmark process reads 100-byte values with the `client` package. Unlike `Get`, `GetOrLoad` also fetches the value's age and requests a lease on a miss. `GetOrLoad` tracks concurrent callers so that a missing value is loaded only once.",
	},
	"trace": {
		title: "Hit ratio over the wire",
		method: "One connection replays a trace once against a small, initially empty node. After a miss, the client sends a SET together with the next GET. " +
			"Redis uses `allkeys-lru` or `allkeys-lfu`, whichever has the higher hit ratio.",
		notes: "memcached has a higher hit ratio on some traces. On those traces, memcached uses about twice as much RSS as cached with the same memory limit.",
	},
	"cluster": {
		title: "Three nodes",
		method: "A default three-node cluster is compared with a Redis primary that has two replicas. " +
			"A single-threaded client uses 100,000 keys. Each request goes to the key's leader unless the row says otherwise. The benchmark has its own client because `redis-benchmark` is slower and cannot send WAIT. A SET and its `WAIT 1` count as one operation. In rows marked *then WAIT 1*, the client sends WAIT after it receives the reply to SET. In rows marked *pipelined WAIT 1*, the client sends both commands together. Pipelined workloads are run three times as often as other workloads, because their p99 latency varies more. " +
			"The *minimal relay* is a test server that measures the machine's maximum replication rate. The relay stores nothing, forwards requests to two followers, and replies after the first acknowledgement.",
		notes: "A replicated write costs more than in Redis, because cached waits for a majority and Redis replicates asynchronously. " +
			"With 50 connections, the nodes spend about 50 % of their CPU time in the kernel. Applying the writes on all three replicas takes about 17 % of the CPU time. Raft's main loop takes about 5 %.\n\n" +
			"The p99 of linearizable GET is high because three busy nodes and the client share two cores. " +
			"With one partition, only one node serves reads. Reading from one node improves the p99 latency, but reduces the throughput of pipelined reads. A single-partition cluster also needs fewer log entries and messages for writes.",
		omit: `^redis-benchmark|16,384|one conn;.*(relay|pipelined)|^SET.*pipeline 16(, |;.*WAIT)`,
	},
	"distance": {
		title:  "Three nodes with network delay",
		method: "Each server runs in its own network namespace. A benchmark thread delays every packet between servers, in both directions. Client traffic is not delayed. The delay thread runs on the same cores as the servers, but its CPU time is not counted. The table compares only against Redis with WAIT. Without WAIT, Redis is faster because it replicates asynchronously.",
		notes: "Without pipelining, each of the 16 partitions receives few writes at a time. Most writes therefore need their own log entry, and CPU time becomes the bottleneck. Waiting longer to batch more writes does not help. " +
			"Scripts cost more because the leader runs them before it replicates their writes. Writes to a full cache cost more because evictions add log entries. RPUSH followed by BLPOP is two replicated writes.",
		omit: `; redis$|relay|0\.2 ms|^SET 100 B, (50 conns|one conn), 1 ms.*pipelined|(one conn|pipeline 16), 5 ms`,
	},
	"transactions": {
		title: "Transactions across partitions",
		method: "Each request writes two keys in a default three-node cluster. In the baseline, both keys are in one partition because they have the same `{tag}`. " +
			"The test with network delay uses two partitions with different leaders. In that test, the client connects directly to the node that coordinates the transaction.",
		notes: "An EXEC across two partitions needs three log entries and three round trips instead of one. " +
			"Scripts are slower than transactions, because each command that a script sends to another partition needs a round trip. Each script is therefore committed separately. Concurrent MULTI transactions are committed in batches.",
	},
	"durable": {
		title:  "Durable writes",
		method: "All servers run with `appendonly yes`. One node is compared with one Redis server. A three-node cluster is compared with a Redis primary that has two replicas.",
		notes:  "The cluster replies after a majority has logged the write. In this benchmark, all three nodes share one disk. Redis replies as soon as the primary has logged the write.",
	},
	"idlenodes": {
		title:  "Idle nodes",
		method: "An idle three-node cluster is compared with an idle Redis primary that has two replicas. Both deployments are measured in the same 6-second periods, starting 12 seconds after startup.",
	},
	"join": {
		title: "Adding a node",
		method: "A fourth node joins three nodes that hold 1 GiB of 1 KiB values. Meanwhile, 50 connections send 100-byte GETs and SETs at a fixed rate. The rate is 30 % of the cluster's capacity. " +
			"Latency is measured from the time at which each request was scheduled to be sent. Afterwards, the benchmark verifies all acknowledged writes and compares the replicas. " +
			"As the baseline, a third replica joins a Redis primary under the same load. Redis uses diskless sync without delay or compression.",
		notes: "Copying data to a new node raises client latency more in cached than in Redis. Redis sends its snapshot from a separate process, and its writes never wait for a replica. " +
			"`fill-rate` limits the transfer to leave CPU time for clients. In the test with `fill-rate 0`, the joining node spent half of its time allocating memory in the kernel. The test ran on a virtual machine.",
		omit: `relative to|0.: (time to first|client p99 before)`,
	},
	"mirrors": {
		title: "Mirroring to another cluster",
		method: "A three-node cluster mirrors 100-byte session values to a one-node cluster. Every node has `maxmemory 512mb`. To measure lag, a probe writes a key every 20 ms and polls the target every 20 ms. " +
			"The clusters are then disconnected for ten minutes while the sessions are overwritten repeatedly.",
	},
	"unmirrored": {
		title:  "Mirror overhead for other keys",
		method: "A three-node cluster mirrors the keys with one prefix to another cluster. The client writes only keys that are not mirrored.",
	},
}
