package clock

import (
	"slices"
	"time"
)

// sample is a reading of some node's clocks. The reading was taken between sent and received, which
// are on this node's monotonic clock. wall and time count from the Unix epoch.
type sample struct {
	sent, received time.Duration
	wall, time     time.Duration
	established    bool // time is valid
}

// offset returns how far a clock that showed value in the sample is ahead of the time now, at
// monotonic time mono. A slow reply gives a wide interval, but never a wrong one.
func (s sample) offset(value, mono, now time.Duration) interval {
	return interval{value + (mono - s.received) - now, value + (mono - s.sent) - now}
}

// interval contains the offset of some clock from the node's time.
type interval struct{ lo, hi time.Duration }

// nearest returns the point of the interval that is nearest to d.
func (i interval) nearest(d time.Duration) time.Duration { return min(max(d, i.lo), i.hi) }

// distance returns how far the interval is from d.
func (i interval) distance(d time.Duration) time.Duration { return (i.nearest(d) - d).Abs() }

func (i interval) middle() time.Duration { return i.lo + (i.hi-i.lo)/2 }

// agreement finds the largest group of clocks that are within Bound of each other, as Marzullo's
// algorithm does. It returns the group's size and an interval that contains its median. Among groups
// of equal size, the one nearest to the node's time wins.
func agreement(offsets []interval) (size int, median interval) {
	var los, his []time.Duration
	for _, last := range offsets { // the member with the highest lower end
		los, his = los[:0], his[:0]
		for _, o := range offsets {
			if o.lo <= last.lo && last.lo-o.hi <= Bound {
				los, his = append(los, o.lo), append(his, o.hi)
			}
		}
		slices.Sort(los)
		slices.Sort(his)
		n := len(los)
		if m := (interval{los[(n-1)/2], his[n/2]}); n > size || n == size && m.distance(0) < median.distance(0) {
			size, median = n, m
		}
	}
	return size, median
}
