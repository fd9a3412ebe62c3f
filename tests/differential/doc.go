// Package differential compares cached with a real Redis 8.
//
// A round calls every data command in every context: alone, pipelined, in MULTI, in a script and
// in a script inside MULTI. The calls are split into short sequences that start from empty
// databases. The suite compares every reply, and all data at the end of each sequence. A failing
// sequence is shrunk before it is printed.
//
// The targets are a standalone node, a cluster with one partition, a cluster with full memory,
// and a replica of the Redis server. The first seed, or TEST_PARTITIONS, chooses which clusters
// have partitions auto. Clusters get each command through a node
// that does not lead its first key, and change leaders between commands.
//
// The allowed differences are listed in allowed_test.go. Results that differ even between two
// Redis servers, such as random members and idle times, are handled in unspecified_test.go.
//
// Seeds are fixed by default. To run new seeds, or to repeat the round that reported a failure:
//
//	DURATION=15m go test -v -timeout 0 ./tests/differential
//	DURATION=1ns TEST_SEED=123 go test ./tests/differential
//
// GROUPS_ONLY=stream,generic concentrates a run on some groups of commands.
package differential
