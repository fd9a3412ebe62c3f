package migrate

import (
	"math/rand/v2"
	"testing"
	"time"
)

// TestTagOrderKeepsExactlyTheValidFills interleaves three links that each report the same
// invalidations. With lost reports and timeouts, it requires only that no invalidated fill survives.
func TestTagOrderKeepsExactlyTheValidFills(t *testing.T) {
	const tag, invalidations = 7, 4
	for seed := range uint64(2000) {
		random, faulty := rand.New(rand.NewPCG(seed, 0)), seed%2 == 1
		shards := []*shard{{}, {}, {}}
		o, now := newTagOrder(shards), time.Unix(0, 0)
		var reports, onSource, onTarget [3]int // the last two count valid fills
		for step := 0; step < 40 || reports != [3]int{invalidations, invalidations, invalidations}; step++ {
			switch i := random.IntN(3); {
			case faulty && random.IntN(10) == 0:
				now = now.Add(2 * waveTimeout)
				o.caughtUp(now)
			case random.IntN(2) == 0 || reports[i] == invalidations:
				if onSource[i]++; !o.awaits(shards[i], tag) {
					onTarget[i]++
				}
			case faulty && random.IntN(4) == 0:
				reports[i]++
			default:
				reports[i], onSource[i] = reports[i]+1, 0
				if o.report(shards[i], tag, now) {
					onTarget = [3]int{}
				}
				if onTarget[i] > 0 {
					t.Fatalf("seed %d: %d invalidated fills of link %d survive", seed, onTarget[i], i)
				}
			}
		}
		if !faulty && (onTarget != onSource || len(o.waves) > 0) {
			t.Fatalf("seed %d: the target has %v fills, want %v; %d waves remain", seed, onTarget, onSource, len(o.waves))
		}
	}
}
