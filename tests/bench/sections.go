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
	`CPU time is the user and system time of all server threads.

Unless a section says otherwise, clients connect to all nodes without TLS, keys are in database 0 and have no hash tags, and the baseline of a cluster is a primary with two asynchronous replicas. ` +
	`The tables use these clusters:

| Name | Configuration |
|---|---|
` + "| three nodes | `partitions auto`, which means one partition, and a cluster bus that `cluster-secret` encrypts. There is no WAL. |\n" +
	`| 16 partitions | Three nodes with 16 partitions and an unencrypted bus. |
| six nodes | The settings of *three nodes*, and a cache database as in the recommended setup. Growth has split only the cache, so database 0 has one partition. |
| six nodes, split | Six nodes without a cache database, whose database 0 has [split](../operate/deployment.md#the-split) into 16 partitions. |
| six nodes, colocated | The same, with [colocated prefixes](../operate/colocation.md) for the keys of transactions, scripts and queues. |

All nodes share the same cores, so the rates do not show how a cluster scales over several machines. Size each node by the CPU time of the *busiest node*. ` +
	`**Do not compare absolute rates between tables**, because the speed of the virtual machine varies.

To show the noise, a second instance of one baseline takes part in every round of [One node](#one-node). The table gives the range of its ratios to the first instance. ` +
	`Treat a ratio within the range of the medians as no difference, and expect more noise in the cluster tables, which have fewer rounds.
`

const pageCommands = "\n## Running the benchmarks\n\n```sh not-run=long" + `
make peers                            # install Redis, Valkey and the job queues
make bench                            # all speed tables: about 35 minutes, as root, on an idle machine
go run ./tests/bench -only counts -corpus packages:html   # memory, hit ratio and capacity
go run ./tests/bench -only spread     # one chapter; the others keep their results
go run ./tests/bench -only commands -rows '^ZADD' -run 200ms   # any data command; saves nothing
go run ./tests/bench -render          # regenerate this page from performance.json
` + "```\n\n`-help` lists the available benchmarks and options. The recorded traces are not in the repository; set `CACHED_TRACES` to their directory.\n"

const traceCredits = "The oltp trace is from N. Megiddo and D. S. Modha, *ARC: A Self-Tuning, Low Overhead Replacement Cache*, FAST 03. " +
	"The copy used here differs from the original: the keys are renumbered and the value sizes are synthetic.\n"

var sections = []section{
	{
		title: "Production setup",
		method: "One [web application](../../tests/bench/WORKLOADS.md#production) caches pages, keeps 20,000 sessions and queues jobs, over TLS. " +
			"Each server has `maxmemory 256mb`, which the pages fill, and a disk of 125 MB/s and 3,000 IOPS. " +
			"`cached` runs on three nodes as `cached init --evict-db 1` configures them, and its clients use the master that Sentinel names. " +
			"Two nodes store the cache, or all three after a split. " +
			"Redis and Valkey each have a primary, two replicas and an AOF. *Two deployments* uses those three servers only for sessions and jobs, " +
			"and adds a primary and a replica without persistence for the pages.\n\n" +
			"The results cover all rounds together, and the ratios are to the single Redis deployment. The disk columns are per server.",
		chapters: []string{productionChapter},
		notes: "A job's latency is the time to enqueue it. `cached` waits for a majority of the replicas, whereas Redis and Valkey reply before they replicate. " +
			"A single Redis or Valkey deployment evicts sessions along with the pages. Two deployments keep the sessions, and write no pages to disk. " +
			"The disk rates are means, and a snapshot or AOF rewrite briefly writes much faster.",
	},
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
			"RSS does not include the kernel's socket memory.",
	},
	{
		title: "Web tier",
		method: "This workload resembles application servers behind a load balancer. Requests arrive at random times at a fixed mean rate, without pipelining, on 60 connections. " +
			"The values have 200 bytes, and the requests that are not SETs are GETs. *Cores* is CPU time per second. " +
			"Latency counts from the time at which a request was scheduled. With *full memory*, every SET adds a key, which forces evictions.",
		chapters: []string{webTierChapter},
		notes: "The servers are not saturated, so they can batch little work, and a request costs more CPU time than in [Clusters](#clusters). " +
			"A SET waits for a majority of the replicas, whereas the baseline replies before it replicates. " +
			"The client and all servers share the same cores, which raises the p99 latency.",
	},
	{
		title: "Value sizes",
		method: "This is the web tier with larger values, 20 % SETs and `maxmemory 256mb`. The baseline of one node is a standalone server. " +
			"With *full memory*, the data is 1.3 times `maxmemory`, so some GETs miss and some SETs cause evictions.",
		chapters: []string{sizesChapter},
		notes:    "The latencies include the time that the client needs to copy a value. Loopback hides the time that a real network needs to transfer it.",
	},
	{
		title: "Clusters",
		method: "These workloads saturate the servers. In the first table, all clients connect to the leader of three nodes, as Sentinel clients do. " +
			"In the second table, the clients are spread over the nodes.",
		chapters: []string{oneAddressChapter, spreadChapter},
		notes: "A write costs more than in Redis, because `cached` waits for a majority of the replicas. " +
			"A script is slowest when its keys have leaders on different nodes, because it needs round trips between them. " +
			"Three nodes with 16 partitions avoid that by [gathering their leaders](../start/concepts.md#leaders-follow-the-traffic) on one node, which six nodes cannot do after a split.\n\n" +
			"With only 50 requests in flight, six nodes batch little work. [More hosts](#more-hosts) shows their lower cost under a load that grows with the cluster.",
	},
	{
		title: "More hosts",
		method: "The table shows the CPU time of the busiest host in microseconds per request, with 64 requests in flight per host, or 16 for 20 keys. " +
			"There is no cache database, so six and twelve hosts have split into 16 partitions. The baseline is Redis Cluster with a primary and two replicas on each host. A *plain client* uses the client port of any node, " +
			"and a *cluster client* sends each key to its leader.",
		chapters: []string{scalingChapter},
		notes:    "If a number halves, the cluster can serve twice as many requests. [Sizing](../operate/sizing.md#cpu) explains the differences between the clients.",
	},
	{
		title: "Application patterns",
		method: "These workloads are the [command sequences of common libraries](../../tests/bench/WORKLOADS.md#libraries), on 48 connections. " +
			"Packets between servers are delayed by 0.5 ms in each direction. The baseline's clients send `WAIT 1` with their writes, so that both systems wait for a replica.",
		chapters: []string{librariesChapter},
		notes: "By default, database 0 stays in one partition on six nodes, and more requests are forwarded to its leader. " +
			"After it has split, no node has a replica of every partition, so transactions and scripts need extra round trips unless their keys are colocated. " +
			"The colocation rules cover the session, the script on two keys, the WATCH transaction and the queue.",
	},
	{
		title: "Job queues",
		method: "One BullMQ or Sidekiq process adds and completes empty jobs, with a concurrency of 50. " +
			"It connects to one node of a cluster, whose packets between nodes are delayed by 0.5 ms in each direction. " +
			"The baseline is a standalone server. One job counts as one operation.",
		chapters: []string{jobsChapter},
		notes: "The cluster replicates each step of a job before it replies, whereas the baseline has no replicas. " +
			"The Node.js or Ruby process competes with the servers for CPU time, and can be the bottleneck.",
	},
	{
		title: "Go SDK",
		method: "The table shows the client's CPU time per call in microseconds. The SDK uses a standalone node, and the other libraries use the baseline. " +
			"All have their default options.",
		chapters: []string{sdkChapter},
		notes: "The SDK does more than its peers in most rows. A miss takes a lease, a session can be revoked, a lock has a fencing token and renews itself, " +
			"and a job is retried if its worker dies.",
	},
	{
		title: "Network delay",
		method: "This is the web tier at 5,000 requests per second with 10 % SETs. Every packet between servers is delayed in each direction, and client traffic is not. " +
			"The ratios are to the baseline with `WAIT 1` after each SET, which also waits for a replica.",
		chapters: []string{distanceChapter},
		notes: "Each write takes a round trip between nodes, and a second one if it is forwarded to the leader. Followers answer most reads [locally](../develop/consistency.md#local-reads). " +
			"The asynchronous baseline replies before it replicates, so a failover can lose its acknowledged writes.",
	},
	toolsSection,
	{
		title:    "Strict order",
		method:   "Three nodes have 16 partitions. The baseline is `cached` itself, without [strict order](../develop/consistency.md#strict-order).",
		chapters: []string{"ordering"},
		notes:    "A cluster with one partition keeps commands in order at no cost, and pays only for the order of messages.",
	},
	{
		title:    "Scripts",
		method:   "These workloads run on a standalone node.",
		chapters: []string{"scripts"},
		notes:    "CPU-bound scripts run more slowly than in Redis, but run in parallel if they use different keys.",
	},
	featuresSection,
	{
		title: "Memory per key",
		method: "Key names have about 20 bytes. The row for a full cache compares three nodes with Redis and two replicas, at `maxmemory 512mb`, and includes all overhead. " +
			"The other rows are for a standalone node.",
		chapters: []string{perKeyChapter},
		notes:    "The memory per key varies with the number of keys, because hash tables grow in steps.",
	},
	{
		title: "Hit ratio of a full cache",
		method: "The client sends GETs, and a SET after each miss. The workload oltp replays a recorded trace, and zipf is synthetic. " +
			"The data is about ten times `maxmemory`. Redis runs without replicas.",
		chapters: []string{steadyChapter},
		notes:    "The high request rate puts Redis at a disadvantage, because Redis tracks access times only coarsely.",
	},
	{
		title: "Capacity at equal total RAM",
		method: "The benchmark adjusts `maxmemory` until each deployment's total RSS is the same, and counts the keys that fit. Half of the keys hold JSON, and half hold HTML. " +
			"`cached` runs on three nodes, and its cache database has two replicas, as `cached init --evict-db 1` creates it.",
		chapters: []string{capacityChapter},
		notes: "Before a split, the third node stores none of the cache and uses almost no RAM. On three equal hosts, only a split puts that RAM to use. " +
			"HTML compresses especially well, and the [gain for JSON alone](../operate/memory.md#value-compression) is smaller, " +
			"so measure your own data before you rely on compression.",
	},
}
