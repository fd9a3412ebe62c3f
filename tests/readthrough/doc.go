// Package readthrough proves what docs/develop/read-through.md promises, with processes of
// clients and a cluster of three nodes: one caller of thousands loads; a token is good
// alone, whoever is killed; no read shows less than the last invalidation that was
// acknowledged before it began, and nothing is stale for ever.
//
//	10,000 callers of three processes miss a key        one load, one value
//	three processes miss 32 keys, loaders come late,    no two tokens of a key within a lease, at most
//	a leader is killed                                  one fill accepted, one value ever seen
//	the process that loads is killed                    another loads when the lease ends
//	a tag that 20,000 keys carry is invalidated         one round trip; all of them miss
//	(1,000,000 in the long form)
//	writers, readers and near caches at a database;     no linearizable read older than the last
//	writers die between commit and invalidation, an     invalidation acknowledged before it; near
//	outbox is worked off; nodes are killed in turn      reads within their bound; in the end all
//	and come back empty                                 show the database
//
// The test's binary is the processes of clients, too (process_test.go). The short forms
// are part of every run; PROOF=60s has the race last so long in each of its forms, and
// the stampedes come twenty times (make proof). docs/develop/read-through.md
// has the figures.
package readthrough
