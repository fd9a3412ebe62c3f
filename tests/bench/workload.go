package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
)

const (
	// zipfWorkload is the name of the synthetic workload. Any other name is a trace file.
	zipfWorkload = "zipf"
	// workingSetFactor is the total size of a workload's values, as a multiple of maxmemory.
	workingSetFactor = 10

	minZipfValue = 50
	maxValue     = 64 << 10
)

// workload is a repeatable, endless sequence of look-aside reads.
type workload struct {
	name string
	// start returns an iterator that is positioned at the first request.
	start func() (next func() request)
}

// loadWorkload returns the named workload, sized for a cache of maxmemory bytes.
func loadWorkload(name, traceDir string, maxmemory int64) (workload, error) {
	if name == zipfWorkload {
		return newZipf(workingSetFactor * maxmemory), nil
	}
	trace, err := readTrace(filepath.Join(traceDir, name+".csv.gz"))
	if err != nil {
		return workload{}, fmt.Errorf("workload %q: %w; set -traces or CACHED_TRACES to the trace directory", name, err)
	}
	if total := scaleValues(trace, workingSetFactor*maxmemory); total < 3*maxmemory {
		return workload{}, fmt.Errorf("workload %q has only %d MiB of values; lower -maxmemory to a third of that", name, total>>20)
	}
	return workload{name, func() func() request {
		i := -1
		return func() request {
			i = (i + 1) % len(trace)
			return trace[i]
		}
	}}, nil
}

// newZipf returns independent Zipf 0.9 draws over values with log-uniform sizes that add up to workingSet bytes.
func newZipf(workingSet int64) workload {
	var keys []request
	sizes := rand.New(rand.NewPCG(1, 1))
	for total := int64(0); total < workingSet; {
		size := int(minZipfValue * math.Pow(float64(maxValue)/minZipfValue, sizes.Float64()))
		total += int64(size)
		keys = append(keys, request{strconv.Itoa(len(keys)), size})
	}
	return zipfOver(keys)
}

// zipfOver returns independent Zipf 0.9 draws over keys, of which the first is the most popular.
func zipfOver(keys []request) workload {
	var cumulative []float64
	var sum float64
	for rank := range keys {
		sum += math.Pow(float64(rank+1), -0.9)
		cumulative = append(cumulative, sum)
	}
	return workload{zipfWorkload, func() func() request {
		draws := rand.New(rand.NewPCG(2, 2))
		return func() request {
			rank, _ := slices.BinarySearch(cumulative, draws.Float64()*sum)
			return keys[rank]
		}
	}}
}

// scaleValues multiplies all value sizes so that the distinct keys add up to workingSet bytes,
// then caps each value at maxValue. It returns the resulting total.
func scaleValues(trace []request, workingSet int64) int64 {
	factor := float64(workingSet) / float64(max(1, distinctBytes(trace)))
	for i, r := range trace {
		trace[i].size = int(min(maxValue, max(1, float64(r.size)*factor)))
	}
	return distinctBytes(trace)
}

func distinctBytes(trace []request) (total int64) {
	seen := map[string]bool{}
	for _, r := range trace {
		if !seen[r.key] {
			seen[r.key] = true
			total += int64(r.size)
		}
	}
	return total
}

// requestsForTurnovers returns the number of requests after which an ideal FIFO cache has
// written its capacity the given number of times. The count does not depend on any server, so
// separate runs measure exactly the same requests.
func (w workload) requestsForTurnovers(capacity, turnovers int64) (requests int) {
	next := w.start()
	writtenAt := map[string]int64{}
	for written := int64(0); written < turnovers*capacity; requests++ {
		r := next()
		if at, ok := writtenAt[r.key]; !ok || written-at > capacity {
			writtenAt[r.key] = written
			written += int64(r.size)
		}
	}
	return requests
}
