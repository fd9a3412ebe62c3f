package cpuwatch

import (
	"slices"

	"github.com/cachedserver/cached/cluster/overload"
)

// These constants count intervals.
const (
	reportAfter = 5
	// reportOthersAfter is longer, because bursts of other processes are normal on a shared machine.
	reportOthersAfter = 15
	clearAfter        = 2
)

// verdict turns the sources of single intervals into a stable report.
type verdict struct {
	recent   []overload.Source // of the latest overloaded intervals of this episode
	calm     int               // intervals since the last overloaded one
	reported overload.Source
}

// add records an interval.
func (v *verdict) add(s overload.Source) {
	if s == overload.None {
		if v.calm++; v.calm >= clearAfter {
			*v = verdict{}
		}
		return
	}
	if v.calm, v.recent = 0, append(v.recent, s); len(v.recent) > reportOthersAfter {
		v.recent = slices.Delete(v.recent, 0, 1)
	}
	needed := reportAfter
	if v.count(overload.OtherProcesses) >= reportAfter/2 {
		needed = reportOthersAfter
	}
	// The margin keeps two similar sources from alternating, which would reset an alert's timer.
	commonest := slices.MaxFunc(v.recent, func(a, b overload.Source) int { return v.count(a) - v.count(b) })
	if len(v.recent) >= needed && v.count(commonest) > 2*v.count(v.reported) {
		v.reported = commonest
	}
}

func (v *verdict) count(s overload.Source) (n int) {
	for _, r := range v.recent {
		if r == s {
			n++
		}
	}
	return n
}
