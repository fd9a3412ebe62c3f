// Package chaos is histories of real clusters in trouble: processes of cmd/cached
// are killed, stopped, restarted, drained and cut off from each other, while clients
// note what they asked and what they were told. Afterwards the notes are checked:
// registers and counters must be linearizable, key by key; of lists, sets, queues and
// accounts nothing acknowledged may be missing and nothing may be there twice.
//
// A run is a seed: it chooses the cluster, the order of faults, their lengths and what
// clients do. What happens inside the processes is up to the machine, so a seed is a
// place to begin with, not a replay. Runs that fail keep their notes and the logs of
// all nodes.
//
// Each node has a network namespace of its own (needs root; else all are on loopback, and
// faults of the network are left out). Every second one listens on all addresses. Half of
// the eight clients use the any-key ports, half go as MOVED says at the cluster ports:
//
//	GET, SET, GETSET, INCR, DEL, CAS by EVAL and by WATCH   linearizable, key by key (porcupine)
//	RPUSH in pipelines      each acknowledged element once, at the place that its reply told
//	APPEND, SADD            each acknowledged element is there, once
//	LPUSH, BRPOP, RPOP      popped at most once, none lost
//	transfers by MULTI/EXEC and by EVAL, sums by MGET and HVALS   the sum is zero in every read
//
// The clients of the any-key ports also use keys of several partitions together:
//
//	LPUSH in MULTI, BRPOP of several queues      popped at most once, none lost
//	SET, GETSET and GET of up to 256 KiB         each value read is intact and current
//	pipelines of APPEND, STRLEN, EVAL, EVALSHA   applied once, linearizable across keys, and in the
//	and MULTI/EXEC, with WATCH or without        documented order of their connection
//
// The random simulations also check that EXEC reports a conflict if, and only if, a watched key was written.
//
// Such traffic gathers the leaders on one node. Half of the runs and a third of the simulations
// therefore turn leaders-follow-traffic off.
//
// A third of the runs have one partition. There half of the clients combine keys of any slots, in
// two databases, and all that they did must have one order, not that of each key alone:
//
//	MULTI/EXEC, with WATCH or without, EVAL that names no keys, BLPOP of several lists,
//	RENAME, MSETNX, MOVE, SWAPDB, LMOVE, SMOVE, SINTERSTORE
//
// Another third start with partitions auto, and split before one of the faults. So do half of the random
// simulations with 16 partitions. TestSplitSurvivesFaults injects faults at chosen points of a split,
// and TestMoveSurvivesFaults at those of a move of colocated keys.
//
// A fifth of the runs and simulations use full-memory mode, in which the cluster evicts and expires
// keys during the faults (see tests/METHODS.md). In these runs, clients also combine keys of
// several partitions. CHAOS_FULL_MEMORY=1 selects the mode for every seed, and 0 for none.
//
// Two thirds of the runs and two simulations in seven use read-mostly mode, in which followers serve
// reads under leases while the nodes' clocks drift. CHAOS_READ_MOSTLY=1 selects it for every seed, and 0 for none.
//
// A seventh of the runs have two replicas and another seventh have one. CHAOS_REPLICAS selects the
// number for every seed.
//
// Half of the runs use TLS on the bus and for the workers on the client port. CHAOS_TLS=1 selects it for every
// seed, and 0 for none. A quarter of the runs end with the fault overload, and another quarter with reconnects.
// A run with overload also starts with it, and requires that the healthy cluster holds no election, demotes no node
// and returns no OOM. That check only logs its result if other processes took over a quarter of the CPU time.
//
// A call whose outcome is unknown may have happened at any later time, or never; one that was
// refused must not have. At the end all replicas of all partitions are compared.
//
// TestJobsSurviveNodeFailures, TestJobsSurviveRestartsAndHalfCloses and TestSimulatedJobsSurviveNodeFailures check
// what the workers of job queues receive (see package jobledger). CHAOS_NODES sets the cluster size of the first two.
//
// Every run with random faults also checks that status tells the truth: see auditor.
//
// A third of the faults are machine faults, which the simulation and the process suite share:
//
//	hungDisk, slowDisk, fullDisk   writes block, take 300 ms, or fail with ENOSPC
//	slowNode, flappingNode         a node runs for 30 ms in every 280 ms, or for 1.5 s in every 3 s
//	packetLoss                     a node's links drop 10% of the packets
//	clockAhead, clockBehind        one wall clock steps by a day
//	clockDrift, allClocksStep      one wall clock runs 10% fast; all step by a minute
//	powerCut                       any subset of the machines reboots, with torn WAL tails
//
// Processes need root, loop devices, fsfreeze and nft for these faults, and are paused instead if one
// is missing. The simulation needs the runtime that tests/internal/seeded builds (make seeds).
// TestMachineFaults combines them with each number of replicas, persistence mode and loss policy, and
// with full memory. TestDegradedNodes checks the time limits for failing over from a bad machine.
//
// The other faults (CHAOS_FAULTS chooses among all):
//
//	kill, wipe, twice       kill -9, back with or without its folder; again while it is filled
//	pause, pauseMost, hang  SIGSTOP and SIGCONT of one node, of two in turn, of one for long
//	pauseKill, cutAndKill   a node dies while another stands still, or is cut off
//	leave, roll             SIGTERM and restart of one node, of all in turn
//	join, drain, remove     a fourth and a fifth node; a node is emptied, or taken out
//	split, isolate, oneWay, link, ring, bridge, flap   cuts of links, in one or both directions
//	slow                    what a node sends waits for room, and some of it is dropped
//	lostFile, cutFile       a node starts without one of its files, or without the end of one
//	oldFiles                a node starts with the files of an earlier life
//	overload, reconnects    450 impatient clients send deep pipelines, or connect for each request
//	powerLoss               all at once (appendonly yes)
//	reboot, rebootOne       each finds its machine restarted (appendfsync everysec)
//
// A node whose memory is gone is ready again before the next is killed: more is not promised.
//
// CHAOS=n plays n runs (make chaos), CHAOS_SEED the first seed, CHAOS_PARTITIONS=1 all with one
// partition,
// CHAOS_RACE=1 builds the nodes with the race detector.
//
// OUTAGES=n measures how long clients cannot write, n times for each machine fault
// (make outages). Such times fail a test in virtual time only: TestWhatAPartialFailureCosts.
package chaos
