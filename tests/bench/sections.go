package main

// section is one part of the performance page. WORKLOADS.md describes the chapters in full.
type section struct {
	title    string
	method   string // before the results
	chapters []string
	notes    string // after the results: their interpretation and limitations
}

const pageIntro = `# Performance

Each table on this page comes from one run of one build, which is named below the table. [performance.json](performance.json) has the result of every round, and ` +
	`[Benchmark workloads](../../tests/bench/WORKLOADS.md) describes each test in full.

## Method

Clients and servers run on the same machine and connect over loopback. Throughput is measured with 50 connections unless a row says otherwise. ` +
	`A *baseline* is a Redis or Valkey server that ` + "`cached`" + ` is compared with. If a section has several baselines, each result is compared with the best one for that test.

Most measurements are repeated in several rounds, with the servers in a different order each time. In a cell such as "50,000 (1.20×)", the first number is the median result for ` +
	"`cached`" + `. The number in parentheses is the median of its ratios to the baseline. A cell such as "120 vs 180" means 120 for ` + "`cached`" + ` and 180 for the baseline. ` +
	`CPU time is the user and system time of all server threads. A *goal* is a limit for such a ratio.

Differences in throughput of less than 15 % are within the measurement noise. **Do not compare absolute rates between tables**, because the speed of the virtual machine varies. ` +
	`Ratios vary less, because the servers being compared run under the same conditions.
`

const pageCommands = "\n## Running the benchmarks\n\n```sh not-run=long" + `
make peers                            # install Redis, Valkey and the job queues
make bench                            # all speed tables: about 15 minutes, as root, on an idle machine
go run ./tests/bench -only counts -corpus packages:html   # memory, hit ratio and capacity
go run ./tests/bench -only spread     # one chapter; the others keep their results
go run ./tests/bench -only commands -rows '^ZADD' -run 200ms   # any data command; saves nothing
go run ./tests/bench -render          # regenerate this page from performance.json
` + "```\n\n`-help` lists the available benchmarks and options. The recorded traces are not in the repository; set `CACHED_TRACES` to their directory.\n"

const traceCredits = "The oltp trace is from N. Megiddo and D. S. Modha, *ARC: A Self-Tuning, Low Overhead Replacement Cache*, FAST 03. " +
	"The copy used here differs from the original: the keys are renumbered and the value sizes are synthetic.\n"

var sections = []section{
	{
		title:    "One node",
		method:   "Each server holds 100,000 keys, and each request reads or writes one of them at random.",
		chapters: []string{throughputChapter},
		notes: "Without pipelining, all servers spend most of their time in system calls. " +
			"The benchmark client can be the bottleneck, so compare the servers by CPU time per request rather than by throughput.",
	},
	{
		title: "TLS",
		method: "Clients connect to a standalone node with TLS 1.3, and each connection has one request in flight. Handshakes are not measured. " +
			"The memory of a connection is its share of the growth in the server's RSS.",
		chapters: []string{tlsChapter},
		notes: "The client also encrypts and can be the bottleneck, so compare the servers by CPU time per request. " +
			"The goals for an idle connection are 10 KB, and 30 KB after a large request. RSS does not include the kernel's socket memory.",
	},
	{
		title: "Web tier",
		method: "This workload resembles application servers behind a load balancer. Requests arrive at random times at a fixed mean rate, without pipelining, " +
			"on 60 connections that are spread over a three-node cluster. With `partitions auto`, that cluster has one partition. " +
			"The values have 200 bytes, and the requests that are not SETs are GETs. " +
			"The baseline is a primary with two asynchronous replicas, and all of its clients use the primary. " +
			"*Cores* is the CPU time of all three servers per second. Latency counts from the time at which a request was scheduled. " +
			"With *full memory*, every SET adds a key, which forces evictions. With *1 ms between nodes*, packets between servers are delayed by 1 ms in each direction.",
		chapters: []string{webTierChapter},
		notes: "A CPU goal of 1.5× is *partly met* at up to 2×. The servers are not saturated, so they can batch little work, and a request costs more CPU time than in the other sections. " +
			"A SET waits for a majority of the replicas, whereas the baseline replies before it replicates. " +
			"The client and all servers share the same cores, which raises the p99 latency.",
	},
	{
		title: "Clusters",
		method: "These workloads saturate the servers. Unless a row says otherwise, the cluster has three nodes and 16 partitions. The keys have no hash tags. " +
			"The baseline is a primary with two asynchronous replicas. In the first table, all clients connect to one node, and the measurement starts when that node leads every partition. " +
			"In the second table, the clients are spread over the nodes.",
		chapters: []string{oneAddressChapter, spreadChapter},
		notes: "A write costs more than in Redis, because `cached` waits for a majority of the replicas. " +
			"A script is slowest when its keys have leaders on different nodes, because it needs round trips between them. " +
			"Sustained script traffic moves the leaders of a three-node cluster to one node, so the benchmark warms up the script on three addresses for 15 seconds. " +
			"In the BullMQ workload, the Node.js client competes with the servers for CPU time. " +
			"All nodes share the same cores, so the rates do not show how a cluster scales over several machines.",
	},
	{
		title: "Application patterns",
		method: "These workloads are the [command sequences of common libraries](../../tests/bench/WORKLOADS.md#libraries), without hash tags. " +
			"Packets between servers are delayed by 0.5 ms in each direction, and 48 connections are spread over all nodes. " +
			"The first two clusters have three nodes, so `partitions auto` means one partition. The six-node cluster has 16 partitions. " +
			"Each baseline is a primary with two replicas, whose clients send `WAIT 1` with their writes. " +
			"The parentheses have the ratio to each baseline, and a goal applies to the lower ratio.",
		chapters: []string{librariesChapter},
		notes: "On six nodes, no node has a replica of every partition, so transactions and scripts need extra round trips between leaders. " +
			"All servers share the same cores, so the rates do not show how a cluster scales over several machines.",
	},
	{
		title: "Job queues",
		method: "One BullMQ or Sidekiq process adds and completes empty jobs, with a concurrency of 50 and without hash tags. " +
			"It connects to one node of a three-node cluster, whose packets between nodes are delayed by 0.5 ms in each direction. " +
			"Each baseline is a standalone server. One job counts as one operation.",
		chapters: []string{jobsChapter},
		notes: "The cluster replicates each step of a job before it replies, whereas the baselines have no replicas. " +
			"The Node.js or Ruby process competes with the servers for CPU time, and can be the bottleneck.",
	},
	{
		title: "Network delay",
		method: "The clients are spread over three nodes with 16 partitions, and every packet between servers is delayed in both directions. " +
			"The baseline is a primary with two asynchronous replicas.",
		chapters: []string{distanceChapter},
		notes: "Each write takes a round trip between nodes, and a second one if it is forwarded to the leader. The baseline replies before it replicates. " +
			"For a baseline that waits for a replica, see [Application patterns](#application-patterns).",
	},
	{
		title:    "Strict order",
		method:   "The baseline is `cached` itself: the same three nodes with 16 partitions, without [`strict-order yes`](../develop/consistency.md#strict-order).",
		chapters: []string{"ordering"},
		notes:    "With `strict-order yes`, pipelining gives almost no speedup if the commands use many partitions.",
	},
	{
		title:    "Durable writes",
		method:   "All servers run with `appendonly yes` and share one disk. The cluster has 16 partitions and clients on all nodes, and its baseline is a primary with two replicas.",
		chapters: []string{durableChapter},
		notes:    "The cluster acknowledges a write once a majority of replicas have logged it. Redis, in contrast, replies as soon as the primary has logged the write.",
	},
	{
		title:    "Scripts",
		method:   "These workloads run on a standalone node.",
		chapters: []string{"scripts"},
		notes:    "CPU-bound scripts run more slowly than in Redis, but run in parallel if they use different keys.",
	},
	{
		title:    "Memory per key",
		method:   "Key names have 20 bytes.",
		chapters: []string{"perkey", smallChapter},
		notes:    "The memory per key varies with the number of keys, because hash tables grow in steps.",
	},
	{
		title: "Hit ratio of a full cache",
		method: "The client sends GETs, and a SET after each miss. The workload oltp replays a recorded trace, and zipf is synthetic. " +
			"The data is about ten times `maxmemory`.",
		chapters: []string{steadyChapter},
		notes:    "The high request rate puts Redis at a disadvantage, because Redis tracks access times only coarsely.",
	},
	{
		title:    "Capacity at equal total RAM",
		method:   "The benchmark adjusts `maxmemory` until each deployment's total RSS is the same, and counts the keys that fit. Half of the keys hold JSON, and half hold HTML.",
		chapters: []string{capacityChapter},
		notes: "The clusters have 16 partitions. HTML compresses especially well, and the [gain for JSON alone](../operate/memory.md#value-compression) is smaller, " +
			"so measure your own data before you rely on compression.",
	},
}
