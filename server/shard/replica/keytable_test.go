package replica

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestKeyTableIsExactAboveItsFloorAndBounded(t *testing.T) {
	const limit = 256
	for _, lag := range []uint64{3, 500} { // the second exceeds the limit
		var table KeyTable
		rnd, want := rand.New(rand.NewPCG(1, lag)), map[uint64]uint64{}
		for position := uint64(1); position < 500; position++ {
			var keys KeySet
			for range rnd.IntN(20) {
				hash := HashKey(fmt.Append(nil, rnd.IntN(1000)))
				keys.hashes, want[hash] = append(keys.hashes, hash), position
			}
			settled := position - min(position, lag)
			table.Mark(keys, position, settled, limit)
			floor := table.floor.Load()
			if lag == 3 && floor > settled {
				t.Fatalf("all keys count as changed at %d, although only %d is settled", floor, settled)
			}
			for hash, at := range want {
				if got := table.Position(hash); got != max(at, floor) {
					t.Fatalf("a key that changed at %d has position %d above floor %d", at, got, floor)
				}
			}
		}
		if n := len(*table.slots.Load()); n > 2*limit {
			t.Errorf("%d slots for at most %d keys", n, limit)
		}
	}
}
