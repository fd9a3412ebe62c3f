package info

import (
	"maps"
	"slices"
)

func (s *Snapshot) writeWaitstats(f *fields) {
	for _, reason := range slices.Sorted(maps.Keys(s.Waits)) {
		r := s.Waits[reason]
		f.format("waitstat_"+reason, "waiting=%d,waits=%d,usec=%d", r.Waiting, r.Total, int64(r.Seconds*1e6))
	}
}
