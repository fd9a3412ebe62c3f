// Package writerules tests that every write path obeys every rule.
//
// A scenario is a call of a write command, with the data that makes it change something. Scenarios
// are generated from the command table, and a write command without one fails the suite. A trial
// runs a scenario on keys of its own over one path:
//
//   - alone, pipelined, in MULTI, in MULTI after WATCH, or in a script
//   - on a standalone node, or on a cluster through the first key's leader or another node
//   - within one partition or across several
//
// ACLs, maxmemory and a prefix quota must each refuse the trial without changing anything. The trial
// then runs, and DUMP shows which keys it has changed. WATCH, client tracking, keyspace events and
// leases must notice those keys, SLOWLOG must list the call, and the change must survive SIGKILL.
//
// By default, each scenario takes a sample of the cluster's paths, and a larger one with TESTS=long.
// DURATION=15m takes all paths with one new seed after another. DURATION=1ns TEST_SEED=n repeats such a seed.
package writerules
