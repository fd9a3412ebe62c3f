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

Clients and servers run on the same machine and connect over loopback. Each round runs a workload once on ` + "`cached`" + ` and once on each baseline server, and the order changes from round to round. Every section states its date, its baselines and its machine.

The baselines are current releases of Redis and Valkey. Throughput benchmarks also run both with two I/O threads. Each cell is compared with the baseline that did best in that cell, and benchmarks.json names that baseline. The descriptions use "Redis" for any of these servers.

In sections with calibrated runs, a single-threaded client uses 50 connections. It increases the number of requests until a run takes at least half of the stated server CPU time. Shorter runs serve as warm-up. An error reply fails the workload.

In a cell such as "50,000 (1.20×)", the first number is the median result for ` + "`cached`" + `. The number in parentheses is the result for ` + "`cached`" + ` divided by the result for the baseline server. This ratio is computed for each round, and the tables show the median.
Differences in throughput of less than 15 % are within the measurement noise. A cell such as "120 vs 180" means 120 for ` + "`cached`" + ` and 180 for the baseline.
CPU time is the user and system time of all server threads, read from ` + "`/proc/PID/task/*/schedstat`" + `.

**Do not compare absolute rates between sections.** The sections are measured at different times and with different builds. The speed of the virtual machine also varies. For example, Redis's throughput on one workload has varied by a factor of up to 1.7 between measurements. The ratios vary less, because the servers in a round run under the same conditions.
`

const pageCommands = "\n## Running the benchmarks\n\n```sh not-run=long" + `
make peers                            # install Redis, Valkey and memcached
make bench                            # all chapters: several hours, as root
go run ./tests/bench -only commands   # one chapter; the others keep their results
go run ./tests/bench -only commands -rows '^ZADD' -run 200ms
go run ./tests/bench -only steady -workloads zipf -policies lru -maxmemory 256mb
go run ./tests/bench -only capacity -corpus packages:/usr/share/doc -ram 1536
go run ./tests/bench -render          # regenerate this page from benchmarks.json
` + "```\n\n`-help` lists the available benchmarks and options. The recorded traces are not in the repository; set `CACHED_TRACES` to their directory.\n"

const traceCredits = "The oltp and p3 traces are from N. Megiddo and D. S. Modha, *ARC: A Self-Tuning, Low Overhead Replacement Cache*, FAST 03. " +
	"The scarab-recs trace is from Scarab Research, published with the simulator of ben-manes/caffeine (Apache-2.0). " +
	"In these traces, the keys are renumbered and the value sizes are synthetic.\n"

var sections = map[string]section{
	oneAddressChapter: {
		title: "Three nodes through one address",
		method: "All clients connect to the client port of one node of a default three-node cluster, and no key has a hash tag. The baseline is a primary with two asynchronous replicas. " +
			"Before each run, the benchmark sends requests until that node leads all partitions. A row is marked if this did not happen in time. CPU time includes all three servers.\n\n" +
			"The string commands choose from 100,000 keys, and the scripts SET each of their keys. DEL and RPOPLPUSH always find data to remove. " +
			"For BullMQ, one Node.js process adds and completes 20 jobs at a time, and one job counts as one operation.",
		notes: "A write costs more than in Redis, because `cached` waits for a majority of the replicas. A request that writes to several partitions also needs log entries in each of them. " +
			"Requests cost more than shown here until the leaders have moved. The Node.js process shares the cores with the servers, which limits BullMQ's rate.",
	},
	spreadChapter: {
		title: "Several addresses and six nodes",
		method: "These workloads and baselines are the same as in the previous section. The clients are not cluster-aware. They are spread evenly over all nodes of a three-node or six-node cluster, or all use one of six nodes. " +
			"In the last case, the benchmark waits until that node leads every partition of which it has a replica.",
		notes: "In these layouts, many requests arrive at a node that does not lead their partition, so the node must forward them. All nodes share the same cores, so the rates do not show how a cluster scales over several machines.",
	},
	commandsChapter: {
		title: "All data commands",
		method: "Each command runs on a standalone node, at a typical size and at ten times that size. The table shows server CPU time, so a lower ratio is better. " +
			"Cheap commands are pipelined, so that system calls do not hide their cost. Commands that remove data get fresh keys before each run, outside the measurement. " +
			"A collection shrinks or grows by at most half when single elements are removed or added. The two operands of a set operation overlap by half.",
		notes: "These runs are short, so a single ratio is noisy, and background work after a run is not counted. Repeat a row with longer runs before you rely on it.",
	},
	"steady": {
		title: "Hit ratio of a full cache",
		method: "The client uses the cache-aside pattern: it pipelines 200 GETs, then sends a SET for each key that missed. Every deployment receives the same requests. " +
			"The cluster has 16 partitions with three replicas each. The client is not cluster-aware, and sends each batch of requests to the next node in turn. " +
			"The cache is warmed up until the total data written is at least ten times `maxmemory`.\n\n" +
			"In the synthetic workload named zipf, key popularity follows a Zipf distribution with exponent 0.9. Its value sizes range from 50 B to 64 KiB, with a log-uniform distribution. " +
			"The other workloads replay recorded request traces in a loop. The traces' value sizes are scaled, and no value exceeds 64 KiB. Each workload uses about ten times as much data as fits in `maxmemory`.",
		notes: "This benchmark sends requests as fast as possible. A high request rate puts Redis at a disadvantage, because its eviction policies measure time coarsely. Redis's LRU clock has a resolution of one second, and its LFU counters decay once per minute. " +
			"For hit ratios at a fixed request rate, see the next section.",
	},
	"failover": {
		title: "Hit ratio during a failover",
		method: "A cache-aside client replays a workload at a fixed rate. All deployments receive the same requests at the same rate. The first third of the run is warm-up. " +
			"Halfway through, one cluster node is killed with SIGKILL while writes are in flight. The killed node is later restarted with no data. The shaded area in the chart shows when the node is down. " +
			"The client sends no requests to the restarted node until that node leads a partition again. The client never retries a request.",
	},
	capacityChapter: {
		title: "Capacity at equal total RAM",
		method: "Each deployment gets the same RAM budget for all of its processes together. During the warm-up, the benchmark adjusts `maxmemory` until the sum of their RSS matches that budget. " +
			"Redis uses `allkeys-lfu`, and gets no memory reserve for forking. The clusters use the default eviction policy, and *compression* means `value-compression yes`.\n\n" +
			"A cache-aside client reads keys with 20-byte names, whose popularity follows a Zipf distribution with exponent 0.9. The values add up to ten times the budget. " +
			"Half of the keys hold JSON without indentation: records of Debian's package index with all of their fields, and package.json files. The other half hold 4 KiB fragments of HTML documentation, at most eight from each page. " +
			"Several keys can have the same value, but no server deduplicates values, and the corpus is hundreds of times larger than a compression dictionary.\n\n" +
			"The warm-up lasts at least until the cache has evicted a quarter as many keys as it holds. The client pauses whenever background compression falls behind. " +
			"The table shows the highest sampled RSS and the mean number of distinct keys during the measurement.",
		notes: "The gain from compression depends on the data, and is smaller if writes arrive faster than a node compresses them. " +
			"A small budget favors Redis, because the fixed overhead of three nodes takes a large part of it. The warm-up is short, so the hit ratios mainly reflect capacity rather than the eviction policies. " +
			"The deployments differ in what a failure costs; see [Sizing](sizing.md#2-choose-the-number-of-replicas).",
	},
	"throughput": {
		title:  "Single-node throughput",
		method: "The client reads and writes random keys out of 100,000 existing keys. Eviction is enabled on all servers, but memory use stays below `maxmemory`.",
		notes: "Without pipelining, all servers spend most of their time in system calls: one `recv` and one `send` per request. The client can be the bottleneck, so CPU time per request is a better guide than throughput.\n\n" +
			"`io-coalescing yes` makes the server wait briefly, so that it can handle more requests at once. At a fixed request rate, coalescing adds about 60 µs to the median latency. Because it adds latency, `io-coalescing` is off by default.",
		chart: true,
	},
	"documents": {
		title:  "JSON and Bloom filters",
		method: "Each JSON or Bloom filter command is compared with the plain Redis command that you would otherwise use. For example, JSON.SET is compared with SET. Both commands run on the same `cached` node. The test data consists of distinct 1 KB JSON documents that represent shop orders.",
		notes:  "JSON.SET is slower than SET because it parses and validates the document. The parsing overhead is more noticeable with pipelining.",
		omit:   `pipeline 64|BF.*conns;`,
	},
	"scripts": {
		title:  "Scripts",
		method: "The client calls each script with EVALSHA on a standalone node.",
		notes:  "CPU-bound scripts run more slowly in `cached` than in Redis. However, `cached` runs scripts in parallel if they use different keys. Long scripts on separate keys can therefore reach a higher total throughput than in Redis.",
	},
	"idle": {
		title:  "Idle connections",
		method: "The table shows how much each idle connection adds to the server's RSS. RSS does not include the kernel's socket memory.",
	},
	"perkey": {
		title: "Memory per key",
		method: "The client writes keys with 20-byte names over one pipelined connection. The table shows the increase in RSS per key, measured once memory use is stable. " +
			"Eviction is enabled on both servers, but memory use stays below `maxmemory`.",
		notes: "The result varies with the number of keys, because hash tables grow in steps.",
		omit:  `^10 M keys`,
	},
	smallChapter: {
		title: "Memory for small values",
		method: "The client creates each key with one command on a standalone server, in pipelines of 1,000. Key names have 20 bytes. Counters and set members are random integers below one million. Hash fields have 6-byte names and values of 8 to 16 bytes.\n\n" +
			"RSS is measured with no keys, with 250,000 keys and with 500,000 keys. The *cost per key* is the slope of anonymous memory between the last two measurements, and the *fixed overhead* is the rest of the process's RSS at 500,000 keys. " +
			"The *growth from empty* is the increase between the first and the last measurement, divided by 500,000.",
		notes: "With these key names, a counter takes more memory in `cached` than in Redis. In `cached`, the entry takes 40 bytes, the index about 6, the handle table 4 and the eviction policy 7.\n\n" +
			"Each measurement is taken two seconds after the last write. By then, `cached` has released the garbage and the pages of the executable that the load left in memory. While the writes continue, its RSS is about 5 MiB higher.\n\n" +
			"All servers round their allocations up, so other key and value lengths can shift the comparison by several bytes per key in either direction. " +
			"The hash tables of Redis and Valkey grow in steps, so their cost per key also depends on the number of keys. Redis's result for counters has varied by about 4 bytes per key between runs.",
	},
	"drift": {
		title:  "Memory when value sizes change",
		method: "With `maxmemory 200mb`, two million keys are written with 64-byte values. The keys are then overwritten twice: first with 200-byte values, then with 90-byte values. RSS is sampled every 50 ms.",
		notes:  "Compare the number of keys together with the RSS. A server that exceeds `maxmemory` by more can hold more keys.",
	},
	"stalls": {
		title: "Latency during background work",
		method: "One client measures latency by sending a GET every millisecond, while another client triggers the background work. Latency is counted from the time when a request was due to be sent, so it includes any delay in sending. " +
			"The last column shows how much CPU time the slowest iteration of the server's event loop took, as reported by INFO.",
		notes: "On a machine with few cores, the highest percentiles include delays from the kernel's scheduler.",
	},
	"large": {
		title:  "Large values",
		method: "One client measures latency by sending a GET every millisecond (the probe), while another client runs one command with a large value.",
		notes:  "A large SET causes little delay, because `cached` stores the received string without copying it. A large HSET delays other clients, because `cached` holds a lock while it copies the value into the hash.",
	},
	"sdk": {
		title:  "Go client",
		method: "The benchmark process reads 100-byte values with the `client` package. The table compares the read-through method `GetOrLoad` with a plain `Get`. `GetOrLoad` does more work: it fetches the value's age, and it coordinates concurrent callers so that only one of them loads a missing value.",
	},
	"trace": {
		title: "Hit ratio over the wire",
		method: "Each request trace is replayed once, over a single connection. The node starts empty and has a small memory limit. When a GET misses, the client stores the key with a SET, which it pipelines with the next GET. " +
			"Redis uses `allkeys-lru` or `allkeys-lfu`, whichever has the higher hit ratio.",
		notes: "memcached has a higher hit ratio on some traces. On those traces, however, memcached uses about twice as much memory (RSS) as `cached`, although both servers have the same memory limit.",
	},
	"cluster": {
		title: "Three nodes",
		method: "A default three-node cluster is compared with a Redis primary that has two replicas. " +
			"The benchmark client is single-threaded and spreads its requests over 100,000 keys. Like a cluster client, it sends each request directly to the leader of the key's partition.\n\nIn some rows, the Redis client follows each SET with `WAIT 1`, which waits for one replica. The two commands count as one operation. In rows marked *then WAIT 1*, the client sends WAIT after it receives the reply to SET. In rows marked *pipelined WAIT 1*, the client sends SET and WAIT together. Workloads with pipelining are run three times as often as the others, because their p99 latency varies more.\n\nThe baseline named *minimal relay* is a stub server that shows the highest replication throughput possible on this machine. The stub stores nothing: it forwards each request to two followers, and replies as soon as one of them acknowledges it.",
		notes: "A replicated write costs more in `cached` than in Redis. `cached` waits for a majority of the replicas before it replies, whereas Redis replicates asynchronously. " +
			"With 50 connections, the nodes spend about 50 % of their CPU time in the kernel. Applying the writes on all three replicas takes about 17 % of the CPU time. Raft's main loop takes about 5 % of the CPU time.\n\n" +
			"The p99 latency of GET is high in this test, because three busy nodes and the client share two cores. " +
			"With one partition, only one node serves reads. A single-partition cluster has a lower p99 read latency, but also a lower throughput for pipelined reads. A single-partition cluster also needs fewer log entries and messages for writes.",
		omit: `16,384|one conn;.*(relay|pipelined)|^SET.*pipeline 16.*(WAIT|cached)`,
	},
	"distance": {
		title:  "Three nodes with network delay",
		method: "Each server runs in its own network namespace. A benchmark thread delays every packet between servers, in both directions. Client traffic is not delayed. The thread that delays the packets shares CPU cores with the servers, but its CPU time is not included in the results. In this table, the Redis baseline uses WAIT to wait for replication. Without WAIT, Redis is faster because it replicates asynchronously.",
		notes: "Without pipelining, the writes are spread too thinly over the 16 partitions to form batches. Each write then needs its own Raft log entry, so the CPU becomes the bottleneck. Delaying writes to form larger batches does not improve throughput. " +
			"A script costs more than a plain SET, because the leader must run the script before it can replicate the script's writes. Writes to a full cache cost more because evictions must also be replicated. The RPUSH and BLPOP workload replicates two writes per operation.",
		omit: `; redis$|relay|0\.2 ms|^SET 100 B, (50 conns|one conn), 1 ms.*pipelined|(one conn|pipeline 16), 5 ms`,
	},
	"transactions": {
		title: "Transactions across partitions",
		method: "Each request writes two keys in a three-node cluster whose leaders stay evenly spread. In the baseline, both keys are in one partition because they have the same `{tag}`. " +
			"When network delay is simulated, the two partitions have their leaders on different nodes. In that test, the client connects directly to the node that coordinates the transaction.",
		notes: "An EXEC across two partitions needs three Raft log entries and three round trips. An EXEC within one partition needs only one log entry and one round trip. " +
			"Scripts are slower than transactions, because they can need further round trips to the other partition's leader. For partitions with the same leader, see [Three nodes through one address](#three-nodes-through-one-address).",
	},
	"ordering": {
		title: "Cost of strict order",
		method: "A three-node cluster with [`strict-order yes`](consistency.md#strict-order) is compared with a default cluster. " +
			"The connections are spread over the nodes' client ports, and each connection uses keys in all 16 partitions. A SET and the SADD that follows it count as one operation.",
		notes: "With `strict-order yes`, pipelining gives almost no speedup if the commands use many partitions. The setting has less effect on a pipeline that alternates SET and SADD, because each SADD waits for the preceding SET even with `strict-order no`.",
	},
	"durable": {
		title:  "Durable writes",
		method: "All servers run with `appendonly yes`. A standalone `cached` node is compared with a standalone Redis server. A three-node cluster is compared with a Redis primary that has two replicas.",
		notes:  "The cluster acknowledges a write once a majority of replicas have logged it. In this benchmark, all three nodes share one disk. Redis replies as soon as the primary has logged the write.",
	},
	"idlenodes": {
		title:  "Idle nodes",
		method: "An idle three-node cluster is compared with an idle Redis primary that has two replicas. Measurement begins 12 seconds after startup. The two deployments are measured at the same time, in 6-second samples.",
		notes:  "An idle node uses about four times the CPU time of an idle Redis. Even without clients, the nodes exchange Raft heartbeats, gossip and memory reports.",
	},
	"join": {
		title: "Adding a node",
		method: "A fourth node joins three nodes that hold 1 GiB of 1 KiB values (256 MiB in quick mode). Meanwhile, 50 connections send 100-byte GETs and SETs at a fixed rate. The request rate is 30 % of the cluster's maximum throughput. " +
			"Latency is measured from the time at which each request was scheduled to be sent. Afterwards, the benchmark verifies all acknowledged writes and compares the replicas. " +
			"For comparison, the benchmark adds a third replica to a Redis primary under the same load. Redis is configured for diskless sync, with no sync delay and no compression.",
		notes: "Copying data to a new node raises client latency more in `cached` than in Redis. Redis sends its snapshot from a forked process and replicates writes asynchronously. " +
			"`fill-rate` throttles the data transfer, so that the nodes have CPU time left for clients. In the test with `fill-rate 0`, the joining node spent half of its time allocating memory in the kernel. This benchmark ran on a virtual machine.",
		omit: `relative to|0.: (time to first|client p99 before)`,
	},
	"mirrors": {
		title: "Mirroring to another cluster",
		method: "A three-node cluster mirrors 100-byte session values to a one-node cluster. Every node has `maxmemory 512mb`. To measure the mirroring lag, a client writes a key to the source cluster every 20 ms. The client polls the target cluster at the same interval to see when each write arrives. " +
			"To simulate an outage, the benchmark disconnects the clusters for ten minutes (20 seconds in quick mode) and keeps overwriting the mirrored keys.",
	},
	"unmirrored": {
		title:  "Mirror overhead for other keys",
		method: "A three-node cluster mirrors a single key prefix to another cluster. The client writes only keys that are not mirrored.",
	},
}
