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

` + "`make bench`" + ` generates this page. For individual runs and additional workloads, see [performance.json](performance.json).

## Method

Clients and servers run on the same machine and connect over loopback. A *baseline* is a server that ` + "`cached`" + ` is compared with. Many measurements are repeated in several *rounds*. In each round, the workload runs once on every server. The order of the servers changes from round to round. Every section states its date, its baselines and its machine.

The baselines are current releases of Redis and Valkey. Some sections have extra baselines: the same servers configured with two I/O threads. If a section has several baselines, each result is compared with the best baseline for that test. The file performance.json names the baseline used for each result. The text on this page says "Redis" for any baseline server, including Valkey.

In some sections, the benchmark adjusts the number of requests so that fast and slow workloads run for a similar time. Each of these sections states a target time per run, such as 250 ms of server CPU time. If a run takes less than half of the target time, the client repeats it with more requests. The results of the shorter attempts are discarded. In these sections, the client is single-threaded and uses 50 connections. If a server returns an error, the workload is reported as failed.

In *quick mode*, a benchmark may use fewer requests and keys to save time. If a benchmark ran in quick mode, this is noted in its section.

In a cell such as "50,000 (1.20×)", the first number is the median result for ` + "`cached`" + `. The number in parentheses is the result for ` + "`cached`" + ` divided by the result for the baseline server. This ratio is calculated for each round, and the table shows the median.
Differences in throughput of less than 15 % are within the measurement noise. A cell such as "120 vs 180" means 120 for ` + "`cached`" + ` and 180 for the baseline.
CPU time is the user and system time of all server threads, read from ` + "`/proc/PID/task/*/schedstat`" + `.

**Do not compare absolute rates between sections.** The sections are measured at different times and with different builds. The speed of the virtual machine also varies. For example, Redis's throughput on the same workload varied by a factor of 1.7. Ratios to the baseline vary less than absolute rates, because the servers being compared run under the same conditions.
`

const pageCommands = "\n## Running the benchmarks\n\n```sh not-run=long" + `
make peers                            # install Redis, Valkey and memcached
make bench                            # all chapters: several hours, as root
go run ./tests/bench -only commands   # one chapter; the others keep their results
go run ./tests/bench -only commands -rows '^ZADD' -run 200ms
go run ./tests/bench -only steady -workloads zipf -policies lru -maxmemory 256mb
go run ./tests/bench -only capacity -corpus packages:/usr/share/doc -ram 1536
go run ./tests/bench -render          # regenerate this page from performance.json
` + "```\n\n`-help` lists the available benchmarks and options. The recorded traces are not in the repository; set `CACHED_TRACES` to their directory.\n"

const traceCredits = "The oltp and p3 traces are from N. Megiddo and D. S. Modha, *ARC: A Self-Tuning, Low Overhead Replacement Cache*, FAST 03. " +
	"The scarab-recs trace is from Scarab Research, published with the simulator of ben-manes/caffeine (Apache-2.0). " +
	"The copies used here differ from the originals: the keys are renumbered and the value sizes are synthetic.\n"

var sections = map[string]section{
	oneAddressChapter: {
		title: "Three nodes through one address",
		method: "The cluster has three nodes with default settings, and all clients connect to the same node. The keys have no hash tags. The baseline is a primary with two asynchronous replicas. " +
			"Because one node receives all requests, that node gradually becomes the leader of every partition. Before each measurement, the benchmark sends warm-up requests until that node leads all partitions. If that takes too long, the result is marked *leaders had not converged*. CPU time includes all three servers.\n\n" +
			"The GET, SET, MGET and MSET requests are spread over 100,000 keys. The one-key script runs one SET, and the two-key script runs two. Before it measures DEL and RPOPLPUSH, the benchmark populates the keys, so that these commands always have data to remove. " +
			"BullMQ is a job queue for Node.js. In the BullMQ workload, one Node.js process adds jobs and completes them, 20 at a time. Each job counts as one operation.",
		notes: "A write costs more than in Redis, because `cached` waits for a majority of the replicas. Writing to several partitions adds to the cost, because each partition has its own Raft log. " +
			"The cluster automatically moves the partition leaders to the node that the clients use. The results are measured after this move. Until the leaders have moved, requests are slower, because the node must forward them.\n\nIn the BullMQ workload, throughput is limited because the Node.js client competes with the servers for CPU time.",
	},
	spreadChapter: {
		title: "Several addresses and six nodes",
		method: "This section repeats some workloads from [Three nodes through one address](#three-nodes-through-one-address). The baseline is a Redis primary with two replicas. The clients are not cluster-aware. There are three layouts:\n\n" +
			"- *Three addresses*: the clients are spread evenly over the nodes of a three-node cluster.\n" +
			"- *Six nodes, six addresses*: the clients are spread evenly over the nodes of a six-node cluster.\n" +
			"- *Six nodes, one address*: all clients connect to the same node of a six-node cluster. The cluster moves partition leaders to that node, and measurement starts when these moves are complete.",
		notes: "In these tests, many requests arrive at a node that does not lead the key's partition. That node forwards them to the leader. All nodes share the same cores, so the rates do not show how a cluster scales over several machines.",
	},
	commandsChapter: {
		title: "All data commands",
		method: "Each command runs on a standalone node. It is measured twice: first on a value or collection of typical size, then on one that is ten times as large. The table shows server CPU time, with the ratio to the baseline in parentheses. Lower is better. " +
			"Cheap commands are pipelined, because system calls would otherwise dominate the result.\n\n" +
			"If a command removes data, the benchmark recreates the keys before each run. This setup time is not counted. " +
			"Commands that add or remove one element, such as LPUSH, change the size of the collection during a run. The benchmark lets a collection grow or shrink by at most 50 %. For commands on two sets, such as SINTER, the sets have half of their members in common.",
		notes: "These runs are short, so the result for any one command is noisy. The results exclude any background work that a server does after a run ends. Before you rely on one result, [measure it again](#running-the-benchmarks) with a longer `-run` time.",
	},
	"steady": {
		title: "Hit ratio of a full cache",
		method: "The client uses the cache-aside pattern: it pipelines 200 GETs, then sends a SET for each key that missed. Every deployment receives the same requests. " +
			"The cluster has 16 partitions with three replicas each. The client is not cluster-aware, and sends each batch of requests to the next node in turn. " +
			"The cache is warmed up until the total data written is at least ten times `maxmemory`.\n\n" +
			"In the synthetic workload named zipf, key popularity follows a Zipf distribution with exponent 0.9. The value sizes in that workload range from 50 B to 64 KiB, with a log-uniform distribution. " +
			"The other workloads replay recorded request traces in a loop. In every workload, the total data size is about ten times `maxmemory`. To reach that total, the benchmark multiplies all value sizes in a trace by the same factor. No value is larger than 64 KiB.",
		notes: "This benchmark sends requests as fast as possible. A high request rate puts Redis at a disadvantage, because Redis tracks access times only coarsely. Redis's LRU clock has a resolution of one second, and its LFU counters decay once per minute. " +
			"For hit ratios at a fixed request rate, see the next section.",
	},
	"failover": {
		title: "Hit ratio during a failover",
		method: "The client sends GETs at a fixed rate, and a SET after each miss. All deployments receive the same requests at the same rate. The first third of the run is warm-up. " +
			"Halfway through the run, one cluster node is killed with SIGKILL while writes are in flight. The killed node is later restarted with no data. The shaded area in the chart shows when the node is down. " +
			"Once the restarted node leads a partition, the client sends requests to it again. The client never retries a request.",
	},
	capacityChapter: {
		title: "Capacity at equal total RAM",
		method: "This benchmark measures how many keys each deployment can hold in the same total amount of RAM, called the *budget*. During the warm-up, the benchmark adjusts `maxmemory` until the servers' total RSS equals the budget. " +
			"Redis uses `allkeys-lfu`. Redis is allowed to use the whole budget. No RAM is reserved for its forked processes. The `cached` clusters use the default eviction policy. Rows marked *compression* use `value-compression yes`.\n\n" +
			"The client reads keys with GET. After each miss, it stores the key with SET. Key names are 20 bytes long, and key popularity follows a Zipf distribution with exponent 0.9. The total size of all values is ten times the RAM budget. The values come from a corpus of real documents:\n\n" +
			"- Half of the keys hold compact JSON. Each JSON value is either a package.json file or a complete record from Debian's package index.\n" +
			"- The other half hold 4 KiB fragments of HTML documentation. Each HTML page contributes at most eight fragments.\n\n" +
			"There are more keys than documents, so several keys can have the same value. Every server stores such duplicates separately. The duplicates have little effect on the compression ratio, because each value is compressed on its own. The shared [compression dictionary](../operate/memory.md#dictionaries) is too small to take much advantage of the duplicates. It holds less than 1 % of the documents' text.\n\n" +
			"The warm-up first fills the cache. It then continues until evictions have replaced about a quarter of the keys. Whenever background compression falls behind the writes, the client pauses to let it catch up. " +
			"In the table, *Total RSS* is the peak after the warm-up. *Keys held* is the average number of keys in the cache, not counting their replicas.",
		notes: "The gain from compression depends on the data. The data in this benchmark is largely HTML, which compresses especially well. The [gain for JSON alone](../operate/memory.md#value-compression) is smaller. " +
			"The gain is also smaller if writes arrive faster than a node can compress them.\n\n" +
			"Each of the three `cached` nodes has a fixed memory overhead. When the RAM budget is small, this overhead takes a large share of the budget and gives Redis an advantage.\n\nIn this test, the hit ratio depends mainly on how many keys fit. The warm-up is too short for the eviction policy to make much difference.\n\n" +
			"Fewer replicas leave room for more keys, but make data loss more likely when nodes fail. To choose the number of replicas, see [Sizing](../operate/sizing.md#2-choose-the-number-of-replicas).",
	},
	"throughput": {
		title:  "Single-node throughput",
		method: "Each server holds 100,000 keys, and each request reads or writes one of them at random. Eviction is enabled on all servers, but memory use stays below `maxmemory`.",
		notes: "Without pipelining, all servers spend most of their time in system calls: one `recv` and one `send` per request. The benchmark client can be the bottleneck, so compare the servers by CPU time per request rather than by throughput.\n\n" +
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
		method: "The client calls each script with EVALSHA on a standalone node. The *window limiter* script is a rate limiter that uses INCR and EXPIRE. The *sliding log* script is a rate limiter that uses a sorted set.",
		notes:  "CPU-bound scripts run more slowly in `cached` than in Redis. However, `cached` runs scripts in parallel if they use different keys. On a machine with spare cores, running several scripts at once compensates for their lower speed.",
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
		method: "The client writes to a standalone server in pipelines of 1,000 commands. Each command creates one key. Key names have 20 bytes. Counters and set members are random integers below one million. Each hash field has a 6-byte name and a value of 8 to 16 bytes.\n\n" +
			"RSS is measured with no keys, with 250,000 keys and with 500,000 keys. The table shows three results:\n\n" +
			"- *Cost per key* is the average memory that each key adds as the server grows from 250,000 to 500,000 keys. It excludes memory that is mapped from files, such as the executable.\n" +
			"- *Fixed overhead* is the memory that does not depend on the number of keys. It is calculated as `final RSS - 500,000 × cost per key`.\n" +
			"- *Growth from empty* is the average RSS that each key adds as the server grows from 0 to 500,000 keys.",
		notes: "For a counter, `cached` uses 36 bytes to store the key and its value, about 10 bytes for lookup tables, and 7 bytes for eviction metadata.\n\n" +
			"Each measurement is taken two seconds after the last write. By then, `cached` has returned temporary memory to the operating system. During the writes, its RSS is about 5 MiB higher.\n\n" +
			"The servers differ in how they round up the size of a memory allocation. With other key and value lengths, the gap between the servers can change by several bytes per key. " +
			"The hash tables of Redis and Valkey grow in steps, so their cost per key also depends on the number of keys. Redis's cost per counter varies between runs, from 55 to 63 bytes.",
	},
	"drift": {
		title:  "Memory when value sizes change",
		method: "With `maxmemory 200mb`, two million keys are written with 64-byte values. The keys are then overwritten twice: first with 200-byte values, then with 90-byte values. RSS is sampled every 50 ms.",
		notes:  "RSS can exceed `maxmemory`, so a server that holds more keys might simply be using more memory. Compare the RSS as well as the number of keys.",
	},
	"stalls": {
		title: "Latency during background work",
		method: "One client measures latency by sending a GET every millisecond, while another client triggers the background work. If a GET is sent later than scheduled, that delay counts as part of its latency. " +
			"The last column shows the longest iteration of the `cached` event loop, measured in CPU time. This number comes from INFO.",
		notes: "On a machine with few cores, the highest percentiles include delays from the kernel's scheduler.",
	},
	"large": {
		title:  "Large values",
		method: "One client runs a single command with a large value. Meanwhile, a second client, the *probe*, measures latency by sending a GET every millisecond.",
		notes:  "A large SET causes little delay, because `cached` stores the received string without copying it. A large HSET causes a longer delay, because `cached` holds a lock while it copies the value into the hash.",
	},
	"sdk": {
		title:  "Go client",
		method: "The benchmark process reads 100-byte values with the `client` package. The table compares the read-through method `GetOrLoad` with a plain `Get`. `GetOrLoad` does more work: it also fetches the value's age. If several callers miss the same key at once, `GetOrLoad` lets only one of them load the value.",
	},
	"trace": {
		title: "Hit ratio over the wire",
		method: "The client replays each recorded trace of requests once, over a single connection. The node starts empty and has a small memory limit. When a GET misses, the client stores the key with a SET. The client pipelines that SET with its next GET. " +
			"Redis uses `allkeys-lru` or `allkeys-lfu`, whichever has the higher hit ratio.",
		notes: "memcached has a higher hit ratio on some traces. On those traces, however, memcached uses about twice as much memory (RSS) as `cached`, although both servers have the same memory limit.",
	},
	"cluster": {
		title: "Three nodes",
		method: "A default three-node cluster is compared with a Redis primary that has two replicas. " +
			"The benchmark client is single-threaded and spreads its requests over 100,000 keys. Like a cluster client, it sends each request directly to the leader of the key's partition.\n\nIn some rows, the Redis client follows each SET with `WAIT 1`, which waits for one replica. The two commands count as one operation. In rows marked *then WAIT 1*, the client sends WAIT after it receives the reply to SET. In rows marked *pipelined WAIT 1*, the client sends SET and WAIT together.\n\nThe p99 latency of pipelined workloads is noisy, so these workloads get three times as many runs as the others.\n\nThe *minimal relay* baseline is a test server that stores nothing. It forwards each request to two followers and replies after the first acknowledgement. Its throughput shows how fast replication can be on this machine.",
		notes: "A replicated write costs more in `cached` than in Redis. `cached` waits for a majority of the replicas before it replies, whereas Redis replicates asynchronously. " +
			"With 50 connections, the nodes spend about 50 % of their CPU time in the kernel. They spend about 17 % applying the writes to the three replicas, and about 5 % in Raft's main loop.\n\n" +
			"The p99 latency of GET is high in this test, because three busy nodes and the client share two cores.\n\n" +
			"The rows marked *one partition* use a single partition instead of 16, so one node serves all reads. Without pipelining, reads have a lower p99 latency than with 16 partitions. With pipelining, however, read throughput is worse. With a single partition, writes need fewer Raft log entries and fewer messages between nodes.",
		omit: `16,384|one conn;.*(relay|pipelined)|^SET.*pipeline 16.*(WAIT|cached)`,
	},
	"distance": {
		title:  "Three nodes with network delay",
		method: "Each server runs in its own network namespace. A benchmark thread delays every packet between servers, in both directions. Client traffic is not delayed. The thread that delays the packets shares CPU cores with the servers, but its CPU time is not included in the results. In this table, the Redis baseline uses WAIT to wait for replication. Without WAIT, Redis is faster because it replicates asynchronously.",
		notes: "The writes are spread over 16 partitions. Without pipelining, writes usually reach a partition one at a time, and each needs its own Raft log entry. Processing so many entries makes the CPU the bottleneck. Delaying writes in order to batch them does not improve throughput.\n\n" +
			"A script costs more than a plain SET, because the leader must run the script before it can replicate the script's writes. A write costs more when the cache is full, because the resulting evictions must also be replicated. In the *RPUSH, BLPOP* row, each operation consists of a push and a pop, and both must be replicated.",
		omit: `; redis$|relay|0\.2 ms|^SET 100 B, (50 conns|one conn), 1 ms.*pipelined|(one conn|pipeline 16), 5 ms`,
	},
	"transactions": {
		title: "Transactions across partitions",
		method: "Each request writes two keys in a three-node cluster. The keys are in different partitions, and the partition leaders are spread evenly over the nodes. For comparison, the benchmark repeats the test with both keys in one partition. " +
			"The test marked *5 ms between nodes* adds network delay. In that test, the leaders of the two partitions are on different nodes. The client connects to the node that coordinates the transaction.",
		notes: "An EXEC across two partitions needs three Raft log entries and three round trips. An EXEC within one partition needs only one log entry and one round trip. " +
			"Across two partitions, a script is slower than an EXEC, because the script can need extra round trips between the two partitions' leaders. The section [Three nodes through one address](#three-nodes-through-one-address) covers the case where one node leads both partitions.",
	},
	"ordering": {
		title: "Cost of strict order",
		method: "A three-node cluster with [`strict-order yes`](../develop/consistency.md#strict-order) is compared with a default cluster. " +
			"The connections are spread over the three nodes, and each connection uses keys in all 16 partitions. In the workload that alternates SET and SADD, each pair of commands counts as one operation.",
		notes: "With `strict-order yes`, pipelining gives almost no speedup if the commands use many partitions. The pipeline that alternates SET and SADD is less affected than the other pipelines. That pipeline is already slow by default, because SADD is one of the [commands that wait for earlier writes](../develop/consistency.md#order).",
	},
	"durable": {
		title:  "Durable writes",
		method: "All servers run with `appendonly yes`. A standalone `cached` node is compared with a standalone Redis server. A three-node cluster is compared with a Redis primary that has two replicas.",
		notes:  "The cluster acknowledges a write once a majority of replicas have logged it. Redis, in contrast, replies as soon as the primary has logged the write. In this benchmark, all three nodes share one disk.",
	},
	"idlenodes": {
		title:  "Idle nodes",
		method: "An idle three-node cluster is compared with an idle Redis primary that has two replicas. Measurement begins 12 seconds after startup. The cluster and Redis are measured at the same time, for 6 seconds per round.",
		notes:  "An idle node uses about four times the CPU time of an idle Redis. Even without clients, the nodes exchange Raft heartbeats, gossip and memory reports.",
	},
	"join": {
		title: "Adding a node",
		method: "A fourth node joins a three-node cluster that holds 1 GiB of data (256 MiB in quick mode). This data consists of 1 KiB values. While the node joins, 50 connections read and write 100-byte values with GET and SET at a fixed rate. The request rate is 30 % of the cluster's maximum throughput. " +
			"If a request is sent later than scheduled, that delay counts as part of its latency. After the node has joined, the benchmark checks that no acknowledged write was lost and that the replicas match. " +
			"For comparison, the benchmark puts the same load on a Redis primary with two replicas, and then adds a third replica. Redis is configured for diskless sync, with no sync delay and no compression.\n\nThe clock starts when the new node is launched. *Time to first transfer* is the time until copying begins. *Time to finish* is the time until all data has been copied. The table also shows how many MB were copied.",
		notes: "Copying data to a new node raises client latency more in `cached` than in Redis. Redis is affected less because a separate process sends its snapshot, and because its writes do not wait for replicas. " +
			"In `cached`, the `fill-rate` setting limits the speed of the copy, so that the nodes have CPU time left for clients. `fill-rate 0` removes this limit.\n\nWith no limit on the copy speed, the bottleneck was memory allocation on the test VM. The new node spent half of its time waiting for the kernel to provide memory.",
		omit: `relative to|0.: (time to first|client p99 before)`,
	},
	"mirrors": {
		title: "Mirroring to another cluster",
		method: "A three-node cluster mirrors 100-byte session values to a one-node cluster. Every node has `maxmemory 512mb`. To measure the mirroring lag, a client writes a key to the source cluster every 20 ms. The client polls the target cluster at the same interval to see when each write arrives. " +
			"To simulate an outage, the benchmark disconnects the clusters for ten minutes (20 seconds in quick mode). During the outage, it keeps overwriting the mirrored keys on the source cluster.",
	},
	"unmirrored": {
		title:  "Mirror overhead for other keys",
		method: "A three-node cluster mirrors the keys under one prefix to another cluster. To show whether mirroring slows down other writes, the client writes only keys outside that prefix.",
	},
}
