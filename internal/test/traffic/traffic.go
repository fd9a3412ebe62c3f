// Package traffic generates the workloads on which hit ratio predictions are tested.
package traffic

import (
	"math"
	"math/rand/v2"

	"github.com/cachedserver/cached/eviction/sim"
)

// Names lists the workloads that Generate knows.
var Names = []string{"zipf", "scans", "ttl"}

// Generate returns a trace of reads with a Zipf exponent of 0.8. Value sizes are exponentially distributed.
// In "scans", a fifth of the requests are runs of keys that are read once. In "ttl", three quarters of
// the keys expire after 2 to 6 seconds, and 5 % of the requests are writes.
func Generate(name string, requests, keys, meanSize int) *sim.Trace {
	t, random := &sim.Trace{Name: name, Distinct: keys}, rand.New(rand.NewPCG(1, 2))
	span := math.Pow(float64(keys), 0.2) - 1
	for i := range requests {
		key := uint32(math.Pow(1+span*random.Float64(), 5)) - 1
		if name == "scans" && i%(keys/2) < keys/10 {
			key = uint32(t.Distinct)
			t.Distinct++
		}
		uniform := (float64((key+1)*2654435761) + 1) / (1 << 32)
		t.Keys, t.Sizes = append(t.Keys, key), append(t.Sizes, 1+uint32(-float64(meanSize)*math.Log(uniform)))
		if name == "ttl" {
			t.TTLs, t.Writes = append(t.TTLs, key%4*2), append(t.Writes, random.IntN(20) == 0)
		}
	}
	return t
}
