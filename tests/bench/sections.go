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

Clients and servers run on the same machine and connect over loopback. Runs come in pairs: one for ` + "`cached`" + ` and one for a baseline server. The two servers take turns running first. The baseline is Redis unless a section says otherwise.

In a cell such as "50,000 (1.20×)", the first number is the median result for ` + "`cached`" + `. The number in parentheses is the result for ` + "`cached`" + ` divided by the result for the baseline server. The tables show the median ratio over all pairs of runs.
Throughput differences below 15 % are within the noise. A cell such as "120 vs 180" means 120 for ` + "`cached`" + ` and 180 for the baseline.
CPU time is the user and system time of all server threads, read from ` + "`/proc/PID/task/*/schedstat`" + `.

**Do not compare absolute rates between sections.** The sections are measured at different times and with different builds. The speed of the virtual machine also varies: the same Redis version has run the same workload up to 1.7 times as fast in one measurement as in another. Paired ratios vary less, because both servers run under the same conditions.
`

const pageCommands = "\n## Running the benchmarks\n\n```sh not-run=long" + `
make peers                            # install Redis, Valkey and memcached
make bench                            # all chapters: about three hours, as root
go run ./tests/bench -only headline   # one chapter; the others keep their results
go run ./tests/bench -only steady -workloads zipf -policies lru -maxmemory 256mb
go run ./tests/bench -render          # regenerate this page from benchmarks.json
` + "```\n\n`-help` lists the available benchmarks and options. The recorded traces are not in the repository; set `CACHED_TRACES` to their directory.\n"

const traceCredits = "The oltp and p3 traces are from N. Megiddo and D. S. Modha, *ARC: A Self-Tuning, Low Overhead Replacement Cache*, FAST 03. " +
	"The scarab-recs trace is from Scarab Research, published with the simulator of ben-manes/caffeine (Apache-2.0). " +
	"In these traces, the keys are renumbered and the value sizes are synthetic.\n"

var sections = map[string]section{
	"headline": {
		title: "Comparison with current Redis and Valkey",
		method: "The benchmark alternates between `cached`, Redis and Valkey. Each server uses its default thread settings and has persistence turned off. " +
			"The benchmark client is single-threaded and spreads its requests over 100,000 keys. Three `cached` nodes are compared with a primary that has two asynchronous replicas. " +
			"The client sends each request directly to the leader of the key's partition. " +
			"Memory is measured once, as described in [Memory per key](#memory-per-key).",
	},
	"steady": {
		title: "Hit ratio of a full cache",
		method: "The client uses the cache-aside pattern: it pipelines 200 GETs, then sends a SET for each key that missed. Every deployment receives the same requests. " +
			"The cluster has 16 partitions with three replicas each. The client sends batches of requests to the nodes round-robin, using their standard Redis ports. " +
			"The cache is warmed up until the total data written is at least ten times `maxmemory`.\n\n" +
			"The zipf workload draws keys from a Zipf 0.9 distribution. Value sizes are log-uniform, from 50 B to 64 KiB. " +
			"The other workloads replay recorded traces in a loop. Value sizes in the traces are scaled, and capped at 64 KiB. Each working set is about ten times `maxmemory`.",
		notes: "This benchmark sends requests as fast as possible, which makes Redis's time-based eviction less accurate. Redis's LRU clock has a resolution of one second, and its LFU counters decay once per minute. " +
			"For hit ratios at a fixed request rate, see the next section.",
	},
	"failover": {
		title: "Hit ratio during a failover",
		method: "A cache-aside client replays a workload at a fixed rate. All deployments receive the same requests at the same rate. The first third of the run is warm-up. " +
			"Halfway through, one cluster node is killed with SIGKILL while writes are in flight. The killed node is later restarted with no data. The shaded area in the chart shows when the node is down. " +
			"The client avoids the restarted node until that node becomes a partition leader again. The client never retries a request.",
	},
	"throughput": {
		title:  "Single-node throughput",
		method: "`redis-benchmark` reads and writes 100,000 existing keys and reports throughput and p99 latency. Neither server is restarted between runs.",
		notes: "Without pipelining, `cached` is no faster than Redis. Both servers spend 90 % of their time in system calls: one `recv` and one `send` per request. The benchmark client is the bottleneck. Switching to io_uring would save only 4 % of CPU time, so `cached` does not use it. " +
			"`io-coalescing yes` makes the server wait briefly, so that it can handle more requests at once. At a fixed request rate, coalescing adds about 60 µs to the median latency. Because it adds latency, `io-coalescing` is off by default.",
		chart: true,
		omit:  `500 conns|1024 B, 50 conns(;|, pipeline 16)|64 B.*pipeline 64`,
	},
	"families": {
		title:  "Collections",
		method: "`redis-benchmark` measures each command separately. Insertion benchmarks start with an empty collection, and removal benchmarks start with a prefilled one.",
		notes: "For pipelined LPUSH and ZRANGE, the benchmark client is the bottleneck. The client measures no higher throughput even against a stub server that does no work. " +
			"A large collection is stored as a tree of compact memory pages. A lookup in a large collection costs one memory access per tree level.",
		chart: true,
		omit:  `.`,
	},
	"documents": {
		title:  "JSON and Bloom filters",
		method: "Each JSON or Bloom command is compared with its usual alternative, such as SET for JSON.SET. Both commands run on the same `cached` node. The test data consists of distinct 1 KB JSON documents that represent shop orders.",
		notes:  "JSON.SET is slower than SET because it parses and validates the document. The parsing overhead is more noticeable with pipelining.",
		omit:   `pipeline 64|BF.*conns;`,
	},
	"scripts": {
		title:  "Scripts",
		method: "`redis-benchmark` calls each script with EVALSHA. In the benchmark of the lock release script, 70 % of the lock keys exist.",
		notes:  "CPU-bound scripts run more slowly in `cached` than in Redis. `cached` runs scripts in parallel if they use different keys. For long scripts, parallel execution gives `cached` a higher throughput than Redis.",
	},
	"idle": {
		title:  "Idle connections",
		method: "The table shows how much each idle connection adds to the server's RSS. RSS does not include the kernel's socket memory.",
	},
	"perkey": {
		title: "Memory per key",
		method: "The client writes keys with 20-byte names over one pipelined connection. The table shows the increase in RSS per key, measured once memory use is stable. " +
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
		notes:  "`cached` stores a large string without copying it out of the receive buffer. Non-string values are copied under a lock, so a large HSET delays other clients.",
	},
	"sdk": {
		title:  "Go client",
		method: "The benchmark process reads 100-byte values with the `client` package. Unlike `Get`, `GetOrLoad` also fetches the value's age and requests a lease on a miss. `GetOrLoad` tracks concurrent callers so that a missing value is loaded only once.",
	},
	"trace": {
		title: "Hit ratio over the wire",
		method: "Each request trace is replayed once, over a single connection. The node starts empty and has a small memory limit. After a miss, the client sends a SET together with the next GET. " +
			"Redis uses `allkeys-lru` or `allkeys-lfu`, whichever has the higher hit ratio.",
		notes: "memcached has a higher hit ratio on some traces. Where memcached wins, its RSS is about twice that of `cached`, although both have the same memory limit.",
	},
	"cluster": {
		title: "Three nodes",
		method: "A default three-node cluster is compared with a Redis primary that has two replicas. " +
			"The benchmark client is single-threaded and spreads its requests over 100,000 keys. Unless the table says otherwise, the client sends each request directly to the leader of the key's partition. The benchmark has its own client because `redis-benchmark` is slower and cannot send WAIT. A SET and its `WAIT 1` count as one operation. In rows marked *then WAIT 1*, the client sends WAIT after it receives the reply to SET. In rows marked *pipelined WAIT 1*, the client sends SET and WAIT together. Pipelined workloads have a noisier p99 latency, so they get three times as many runs. " +
			"The *minimal relay* is a stub server that gives an upper bound for replication throughput on this machine. The relay stores nothing, forwards requests to two followers, and replies after the first acknowledgement.",
		notes: "For SET with 50 connections against asynchronous replication, see the [comparison with current Redis and Valkey](#comparison-with-current-redis-and-valkey), which the README quotes. " +
			"That section runs the same workload but was measured separately, and all of its servers were slower: `cached` by a factor of 2.4, and Redis by a factor of 1.9. " +
			"The [varying speed of the machine](#method) is the likely cause of most of this difference, but that section also uses newer versions of both servers. Plan capacity with the lower rate.\n\n" +
			"A replicated write costs more than in Redis, because `cached` waits for a majority and Redis replicates asynchronously. " +
			"With 50 connections, the nodes spend about 50 % of their CPU time in the kernel. Applying the writes on all three replicas takes about 17 % of the CPU time. Raft's main loop takes about 5 % of the CPU time.\n\n" +
			"The p99 of linearizable GET is high because three busy nodes and the client share two cores. " +
			"With one partition, only one node serves reads. A single-partition cluster has a lower p99 read latency, but also a lower throughput for pipelined reads. A single-partition cluster also needs fewer log entries and messages for writes.",
		omit: `^redis-benchmark|16,384|one conn;.*(relay|pipelined)|^SET.*pipeline 16|^SET 100 B, 50 conns; redis$`,
	},
	"distance": {
		title:  "Three nodes with network delay",
		method: "Each server runs in its own network namespace. A benchmark thread delays every packet between servers, in both directions. Client traffic is not delayed. The thread that simulates network delay shares CPU cores with the servers. The CPU figures exclude that thread. In this table, the Redis baseline uses WAIT to wait for replication. Without WAIT, Redis is faster because it replicates asynchronously.",
		notes: "Without pipelining, each of the 16 partitions has too few concurrent writes to batch them. Each unbatched write needs its own Raft log entry, which makes the CPU the bottleneck. Delaying writes to form larger batches does not improve throughput. " +
			"Scripts cost more because the leader runs them before it replicates their writes. Writes to a full cache cost more because evictions must also be replicated. The RPUSH and BLPOP workload replicates two writes per operation.",
		omit: `; redis$|relay|0\.2 ms|^SET 100 B, (50 conns|one conn), 1 ms.*pipelined|(one conn|pipeline 16), 5 ms`,
	},
	"transactions": {
		title: "Transactions across partitions",
		method: "Each request writes two keys in a default three-node cluster. In the baseline, both keys are in one partition because they have the same `{tag}`. " +
			"When network delay is simulated, the two partitions have their leaders on different nodes. In the network delay test, the client connects directly to the transaction coordinator.",
		notes: "An EXEC across two partitions needs three Raft log entries and three round trips. A single-partition EXEC needs one of each. " +
			"Scripts are slower than transactions, because each command that a script sends to another partition needs a round trip. Because of these round trips, scripts are committed one at a time. Concurrent MULTI transactions are committed in batches.",
	},
	"ordering": {
		title: "Cost of strict order",
		method: "A three-node cluster with [`strict-order yes`](consistency.md#strict-order) is compared with a default cluster. " +
			"The connections are spread over the nodes' client ports, and each connection uses keys in all 16 partitions. A SET and the SADD that follows it count as one operation.",
		notes: "With `strict-order yes`, a pipeline over many partitions is about as fast as the same commands without pipelining. " +
			"A pipeline that alternates SET and SADD loses less, because each SADD waits for the preceding SET even by default.",
	},
	"durable": {
		title:  "Durable writes",
		method: "All servers run with `appendonly yes`. A standalone `cached` node is compared with a standalone Redis server. A three-node cluster is compared with a Redis primary that has two replicas.",
		notes:  "The cluster acknowledges a write once a majority of replicas have logged it. In this benchmark, all three nodes share one disk. Redis replies as soon as the primary has logged the write.",
	},
	"idlenodes": {
		title:  "Idle nodes",
		method: "An idle three-node cluster is compared with an idle Redis primary that has two replicas. Measurement begins 12 seconds after startup. Both deployments are sampled simultaneously, for 6 seconds at a time.",
	},
	"join": {
		title: "Adding a node",
		method: "A fourth node joins three nodes that hold 1 GiB of 1 KiB values. Meanwhile, 50 connections send 100-byte GETs and SETs at a fixed rate. The request rate is 30 % of the cluster's maximum throughput. " +
			"Latency is measured from the time at which each request was scheduled to be sent. Afterwards, the benchmark verifies all acknowledged writes and compares the replicas. " +
			"For comparison, the benchmark adds a third replica to a Redis primary under the same load. Redis is configured for diskless sync, with no sync delay and no compression.",
		notes: "Copying data to a new node raises client latency more in `cached` than in Redis. Redis sends its snapshot from a forked process and replicates writes asynchronously. " +
			"`fill-rate` throttles the data transfer, so that the nodes have CPU time left for clients. In the test with `fill-rate 0`, the joining node spent half of its time allocating memory in the kernel. This benchmark ran on a virtual machine.",
		omit: `relative to|0.: (time to first|client p99 before)`,
	},
	"mirrors": {
		title: "Mirroring to another cluster",
		method: "A three-node cluster mirrors 100-byte session values to a one-node cluster. Every node has `maxmemory 512mb`. To measure lag, a probe writes a key every 20 ms and polls the target every 20 ms. " +
			"To simulate an outage, the benchmark disconnects the clusters for ten minutes and keeps overwriting the mirrored keys.",
	},
	"unmirrored": {
		title:  "Mirror overhead for other keys",
		method: "A three-node cluster mirrors a single key prefix to another cluster. The client writes only keys that are not mirrored.",
	},
}
