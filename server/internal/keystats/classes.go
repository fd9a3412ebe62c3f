package keystats

import (
	"bytes"
	"time"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/store"
)

// Classify scans the partitions that this node leads, and counts their keys by everything that
// decides about eviction. It returns nil if the Reporter is closed or overloaded.
func (r *Reporter) Classify(prefixes [][]byte) map[int][]activity.KeyClass {
	result, done := map[int][]activity.KeyClass{}, make(chan struct{})
	started := r.start(func() {
		defer close(done)
		for _, p := range r.partitions(false) {
			result[p] = r.classify(p, prefixes)
		}
	})
	if !started {
		return nil
	}

	<-done
	if r.closed.Load() { // the scan may be incomplete
		return nil
	}
	return result
}

func (r *Reporter) classify(p int, prefixes [][]byte) []activity.KeyClass {
	classes, index := []activity.KeyClass{}, map[activity.KeyClass]int{}
	r.o.Keyspace.Census(p, r.o.Now().UnixMilli(), func(k *store.KeyInfo) {
		class := activity.KeyClass{
			DB: k.ID.DB(), Prefix: longestPrefix(prefixes, k.Name), HasTTL: k.HasTTL, Collection: k.Kind.IsCollection(), Integer: k.Integer,
		}
		i, ok := index[class]
		if !ok {
			i = len(classes)
			index[class], classes = i, append(classes, class)
		}

		classes[i].Keys++
		classes[i].Bytes += k.Bytes
	}, r.pacer())
	return classes
}

// longestPrefix returns the index of the longest prefix of key, or -1.
func longestPrefix(prefixes [][]byte, key []byte) int {
	longest := -1
	for i, prefix := range prefixes {
		if bytes.HasPrefix(key, prefix) && (longest < 0 || len(prefix) > len(prefixes[longest])) {
			longest = i
		}
	}
	return longest
}

// pacer returns the function that a scan calls between index segments. It rests after each batch, and stops the scan on Close.
func (r *Reporter) pacer() func() bool {
	segments := 0
	return func() bool {
		segments++
		if segments%batchSegments == 0 {
			time.Sleep(batchRest)
		}
		return !r.closed.Load()
	}
}
