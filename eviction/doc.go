// Package eviction decides which entry of a full cache should go.
//
// A [Policy] keeps a few bytes for each entry, which it knows by a slot: a
// small dense number that the cache chooses. The life of an entry is one Add,
// any number of Hits and Updates, and then either Remove (it was deleted or
// expired) or, once Victim has named it, Evict. The policies hold no pointer,
// lock, clock or key, and never delete: they name victims, the cache acts.
//
// A cache in several parts keeps an instance for each part, under the part's
// lock, and one budget for all: when room is needed it compares their Coldness
// and takes the victim of the coldest. lru, lrm and fifo compare the ticks of their oldest
// entries and so stay exact over all instances (to 64 accesses); adaptive and wtinylfu forecast how
// long their victims will stay unused (see [Forecaster]), lfu and gdsf compare how fast their floors
// rise, and random how long the last Len additions took. Under the default policy, 16 instances lose
// less than 0.2 points against one; with fewer than some hundred entries an instance it costs more.
//
// What a policy is worth is a question for traces: package eviction/sim plays
// them, and docs/reference/hit-ratios.md has the figures.
package eviction
