package main

// section is one part of the performance page. WORKLOADS.md describes the chapters in full.
type section struct {
	title    string
	method   string // before the results
	excerpts []excerpt
	notes    string // after the results: their interpretation and limitations
	optional bool   // the page omits the section if it has no results
}

// excerpt selects the rows of a chapter that the page shows. The JSON file has all rows.
type excerpt struct {
	chapter string
	rows    string // regular expression for "workload; baseline"; "" selects all rows
	suffix  string // appended to the name of each workload
	goals   bool   // show the goals, and whether they were met
}

const pageIntro = `# Performance

This page has the main benchmark results. [performance.json](performance.json) has every workload and every run, and ` +
	`[Benchmark workloads](../../tests/bench/WORKLOADS.md) describes each test in full.

## Method

Clients and servers run on the same machine and connect over loopback. Throughput is measured with 50 connections unless a row says otherwise. ` +
	`A *baseline* is a Redis or Valkey server that ` + "`cached`" + ` is compared with. If a section has several baselines, each result is compared with the best one for that test.

Most measurements are repeated in several rounds, with the servers in a different order each time. In a cell such as "50,000 (1.20×)", the first number is the median result for ` +
	"`cached`" + `. The number in parentheses is the median of its ratios to the baseline. A cell such as "120 vs 180" means 120 for ` + "`cached`" + ` and 180 for the baseline. ` +
	`CPU time is the user and system time of all server threads. A *goal* is a limit for such a ratio. In *quick mode*, a benchmark may use fewer requests and keys.

Differences in throughput of less than 15 % are within the measurement noise. **Do not compare absolute rates between sections**, because the speed of the virtual machine varies. ` +
	`For example, Redis's throughput on the same workload varied by a factor of 1.7. Ratios vary less, because the servers being compared run under the same conditions.
`

const pageCommands = "\n## Running the benchmarks\n\n```sh not-run=long" + `
make peers                            # install Redis, Valkey and memcached
make bench                            # all chapters: several hours, as root
go run ./tests/bench -headline        # the README's rows and the main goals: under 10 minutes, as root
go run ./tests/bench -only spread     # one chapter; the others keep their results
go run ./tests/bench -only libraries,jobs -pairs 3   # application patterns and job queues, as root
go run ./tests/bench -only commands -rows '^ZADD' -run 200ms
go run ./tests/bench -only capacity -corpus packages:/usr/share/doc -ram 1536
go run ./tests/bench -render          # regenerate this page from performance.json
` + "```\n\n`-help` lists the available benchmarks and options. The recorded traces are not in the repository; set `CACHED_TRACES` to their directory.\n"

const traceCredits = "The oltp and p3 traces are from N. Megiddo and D. S. Modha, *ARC: A Self-Tuning, Low Overhead Replacement Cache*, FAST 03. " +
	"The scarab-recs trace is from Scarab Research, published with the simulator of ben-manes/caffeine (Apache-2.0). " +
	"The copies used here differ from the originals: the keys are renumbered and the value sizes are synthetic.\n"

var sections = []section{
	{
		title:    "One node",
		method:   "Each server holds 100,000 keys, and each request reads or writes one of them at random.",
		excerpts: []excerpt{{chapter: throughputChapter, rows: `^((GET|SET), (100|1,000) B|INCR)(, pipeline 16)?;`}},
		notes: "Without pipelining, all servers spend most of their time in system calls. " +
			"The benchmark client can be the bottleneck, so compare the servers by CPU time per request rather than by throughput.",
	},
	{
		title: "TLS",
		method: "Clients connect to a standalone node with TLS 1.3, and each connection has one request in flight. Handshakes are not measured. " +
			"The memory of a connection is its share of the growth in the server's RSS.",
		excerpts: []excerpt{{chapter: tlsChapter, goals: true}},
		notes: "The client also encrypts and can be the bottleneck, so compare the servers by CPU time per request. " +
			"The goals for an idle connection are 10 KB, and 30 KB after a large request. RSS does not include the kernel's socket memory.",
		optional: true,
	},
	{
		title: "Web tier",
		method: "This workload resembles application servers behind a load balancer. Requests arrive at random times at a fixed mean rate, without pipelining, " +
			"on 60 connections that are spread over a default three-node cluster. The values have 200 bytes, and the requests that are not SETs are GETs. " +
			"The baseline is a primary with two asynchronous replicas, and all of its clients use the primary. " +
			"*Cores* is the CPU time of all three servers per second. Latency counts from the time at which a request was scheduled. " +
			"With *full memory*, every SET adds a key, which forces evictions. With *1 ms between nodes*, packets between servers are delayed by 1 ms in each direction.",
		excerpts: []excerpt{{chapter: webTierChapter}},
		notes: "A CPU goal of 1.5× is *partly met* at up to 2×. The servers are not saturated, so they can batch little work, and a request costs more CPU time than in the other sections. " +
			"A SET waits for a majority of the replicas, whereas the baseline replies before it replicates. " +
			"The client and all servers share the same cores, which raises the p99 latency.",
	},
	{
		title: "Clusters",
		method: "These workloads saturate the servers. The cluster has three nodes with default settings, and the keys have no hash tags. The baseline is a primary with two asynchronous replicas. " +
			"Unless a row says otherwise, all clients connect to one node, and the measurement starts when that node leads every partition. " +
			"With *three addresses* or *six addresses*, the clients are spread over the nodes. A *cluster client* sends each request to the key's leader.",
		excerpts: []excerpt{
			{chapter: oneAddressChapter, rows: `^(GET|SET|MGET, 10 keys|MSET|DEL, 10 absent|script on|RPOPLPUSH|BullMQ)`, goals: true},
			{chapter: spreadChapter, rows: `three addresses|^(GET|SET), 100 B, six nodes, six|^script`, goals: true},
			{chapter: "cluster", rows: `^(SET 100 B, 50 conns|GET 100 B, 50 conns, linearizable); redis$`, suffix: ", cluster client"},
		},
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
			"The first two clusters have three nodes, and the six-node cluster has 16 partitions. " +
			"Each baseline is a primary with two replicas, whose clients send `WAIT 1` with their writes. " +
			"The parentheses have the ratio to each baseline, and a goal applies to the lower ratio.",
		excerpts: []excerpt{{chapter: librariesChapter}},
		notes: "On six nodes, no node has a replica of every partition, so transactions and scripts need extra round trips between leaders. " +
			"All servers share the same cores, so the rates do not show how a cluster scales over several machines.",
		optional: true,
	},
	{
		title: "Job queues",
		method: "One BullMQ or Sidekiq process adds and completes empty jobs, with a concurrency of 50 and without hash tags. " +
			"It connects to one node of a three-node cluster, whose packets between nodes are delayed by 0.5 ms in each direction. " +
			"Each baseline is a standalone server. One job counts as one operation.",
		excerpts: []excerpt{{chapter: jobsChapter}},
		notes: "The cluster replicates each step of a job before it replies, whereas the baselines have no replicas. " +
			"The Node.js or Ruby process competes with the servers for CPU time, and can be the bottleneck.",
		optional: true,
	},
	{
		title: "Idle workers and big values",
		method: "Clients are spread over a default three-node cluster, and the baseline is a primary with two asynchronous replicas. " +
			"Each idle worker waits for a second in `BRPOP` on empty queues without hash tags. The script flips a random bit of one bitmap with `SETBIT`.",
		excerpts: []excerpt{{chapter: patternsChapter}},
		notes: "A poll of 20 queues should cost at most three times as much as a poll of one. " +
			"The cost of the script should not depend on the size of the bitmap.",
	},
	{
		title: "Comparison with an earlier build",
		method: "The baseline is the earlier build of `cached` that `-earlier` names, with the same settings. " +
			"With *one address*, all clients use the node that leads every partition of a three-node cluster.",
		excerpts: []excerpt{{chapter: earlierChapter}},
		notes:    "The goal is that these workloads do not become slower. Its limit allows 10 % for measurement noise.",
		optional: true,
	},
	{
		title:  "Network delay",
		method: "Every packet between the three servers is delayed in both directions. In the rows marked *WAIT 1*, the Redis client waits for one replica after each write.",
		excerpts: []excerpt{{chapter: "distance",
			rows: `^SET 100 B, 50 conns, [15] ms.*then WAIT|one conn, [15] ms between nodes; redis$|^(RPUSH|SET 1 KB).*WAIT`}},
		notes: "Each write takes a round trip between nodes, which limits the rate of a single connection. Without WAIT, Redis is much faster because it replicates asynchronously.",
	},
	{
		title:  "Transactions and strict order",
		method: "The baseline is `cached` itself: the same cluster with both keys in one partition, or without [`strict-order yes`](../develop/consistency.md#strict-order).",
		excerpts: []excerpt{
			{chapter: "transactions", rows: `50 conns`},
			{chapter: "ordering", rows: `^(SET 100 B, |MSET)`},
		},
		notes: "An EXEC across two partitions needs three round trips instead of one, and a script can need more. " +
			"With `strict-order yes`, pipelining gives almost no speedup if the commands use many partitions.",
	},
	{
		title:    "Durable writes",
		method:   "All servers run with `appendonly yes` and share one disk.",
		excerpts: []excerpt{{chapter: "durable", rows: `conns, appendfsync`}},
		notes:    "The cluster acknowledges a write once a majority of replicas have logged it. Redis, in contrast, replies as soon as the primary has logged the write.",
	},
	{
		title:  "Scripts and other commands",
		method: "These workloads run on a standalone node. A JSON command is compared with a plain command on the same node.",
		excerpts: []excerpt{
			{chapter: "scripts", rows: `^(release|sliding|loop of 5,000)`},
			{chapter: "documents", rows: `^JSON.[GS]ET.*pipeline 16`},
			{chapter: commandsChapter},
		},
		notes: "CPU-bound scripts run more slowly than in Redis, but run in parallel if they use different keys. JSON.SET is slower than SET because it parses the document.",
	},
	{
		title:  "Latency",
		method: "One client sends a GET every millisecond to a standalone node, while another client causes background work or uses a large value.",
		excerpts: []excerpt{
			{chapter: "stalls", rows: `^(no background|1 M new|250 k|FLUSHALL of)`},
			{chapter: "large", rows: `^(SET|GET)`},
		},
		notes: "On a machine with few cores, the highest percentiles include delays from the kernel's scheduler.",
	},
	{
		title:  "Memory per key",
		method: "Key names have 20 bytes. In the rows marked *written with*, two million keys are overwritten with values of a new size, with `maxmemory 200mb`.",
		excerpts: []excerpt{
			{chapter: "perkey", rows: `^1 M keys`},
			{chapter: smallChapter, rows: `; Valkey`},
			{chapter: "drift", rows: `with (200|90) B`},
			{chapter: "idle"},
		},
		notes: "The memory per key varies with the number of keys, because hash tables grow in steps. " +
			"RSS can exceed `maxmemory`, so a server that holds more keys might simply be using more memory.",
	},
	{
		title: "Hit ratio of a full cache",
		method: "The client sends GETs, and a SET after each miss. The workloads oltp and scarab-recs replay recorded traces, and zipf is synthetic. " +
			"In the first table, the data is about ten times `maxmemory`.",
		excerpts: []excerpt{{chapter: "steady"}, {chapter: "failover"}, {chapter: "trace", rows: `; memcached`}},
		notes: "The first table's high request rate puts Redis at a disadvantage, because Redis tracks access times only coarsely. " +
			"memcached has a higher hit ratio, but uses about twice as much memory with the same limit.",
	},
	{
		title:    "Capacity at equal total RAM",
		method:   "The benchmark adjusts `maxmemory` until each deployment's total RSS is the same, and counts the keys that fit. Half of the keys hold JSON, and half hold HTML.",
		excerpts: []excerpt{{chapter: capacityChapter}},
		notes: "**Do not size a deployment from these ratios.** The nodes are far below the [recommended minimum](../operate/sizing.md#4-set-maxmemory) of 256 MB, " +
			"so their fixed overhead takes a large share of the RAM. HTML also compresses especially well, and the [gain for JSON alone](../operate/memory.md#value-compression) is smaller.",
	},
	{
		title:  "Cluster operations",
		method: "A fourth node joins a three-node cluster under load, while Redis adds a third replica. For the mirror, a three-node cluster sends 100-byte values to another cluster.",
		excerpts: []excerpt{
			{chapter: "join", rows: `^(time to finish|client p99 before|client p99 during the join;|error replies|writes lost)`},
			{chapter: "mirrors", rows: `^p99`},
			{chapter: "idlenodes"},
		},
		notes: "Copying data to a new node raises client latency more than in Redis, so `fill-rate` limits the speed of the copy. " +
			"Even without clients, the nodes exchange Raft heartbeats, gossip and memory reports.",
	},
}
