package recorder

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/store"
)

// prefixSample caches the largest key prefixes for prefixesFor.
type prefixSample struct {
	mu   sync.Mutex
	at   time.Time         // guarded by mu
	last []activity.Prefix // guarded by mu
}

const (
	prefixesFor = 10 * time.Second
	// A sample has keysDrawn keys, from runs of keysTogether keys at random positions.
	keysDrawn    = 1024
	keysTogether = 8
)

func (p *prefixSample) largest(r *Recorder) []activity.Prefix {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.at) >= prefixesFor {
		m := r.o.Keyspace.Memory()
		p.at, p.last = time.Now(), activity.LargestPrefixes(r.drawKeys(), m.Keys, m.Dataset)
	}
	return p.last
}

// drawKeys samples the keys of each database in proportion to its size. Keys are in hash order,
// so neighbours are unrelated.
func (r *Recorder) drawKeys() (drawn []activity.Sample) {
	db := r.o.Keyspace.View()
	db.Begin(r.o.Now().UnixMilli(), true)
	databases, keys := r.o.Keyspace.Stats().Databases, 0
	for _, d := range databases {
		keys += d.Keys
	}
	for n, d := range databases {
		if d.Keys == 0 {
			continue
		}
		db.Select(n)
		for range max(keysDrawn/keysTogether*d.Keys/keys, 1) {
			at, had := uint64(rand.IntN(r.o.Keyspace.StripesIn(n)))<<32|uint64(rand.Uint32()), len(drawn)
			draw := func(key []byte, v store.Value) {
				drawn = append(drawn, activity.Sample{Key: string(key[:min(len(key), prefixMost)]), Bytes: v.Size()})
			}
			if db.Scan(at, keysTogether, draw) == 0 && len(drawn) == had { // no key follows this position
				db.Scan(0, keysTogether, draw)
			}
		}
	}
	return drawn
}

// prefixMost is the number of leading bytes of a key that are sampled.
const prefixMost = 128
