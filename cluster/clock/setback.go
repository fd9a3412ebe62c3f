package clock

import "time"

// setbackMemory is how long a forward step counts as undoing a backward one.
const setbackMemory = time.Hour

// Setback decides how far stored deadlines move when the time steps. All values are in milliseconds.
//
// A backward step moves them by its full size. A forward step normally leaves them, because the time may
// really have passed, as in a suspended virtual machine. But a forward step that undoes a recent
// backward one moves them forward again, or a clock that was briefly behind would expire keys early.
//
// The zero value is ready to use. A Setback is not safe for concurrent use.
type Setback struct {
	owed int64     // the sum of the recent shifts, negated
	last time.Time // of the last backward shift
}

// Shift returns how far to move the deadlines for a step.
func (s *Setback) Shift(step int64) int64 {
	if time.Since(s.last) > setbackMemory {
		s.owed = 0
	}
	return min(step, s.owed)
}

// Record notes that the deadlines have moved.
func (s *Setback) Record(shift int64) {
	if time.Since(s.last) > setbackMemory {
		s.owed = 0
	}
	if s.owed = max(s.owed-shift, 0); shift < 0 {
		s.last = time.Now()
	}
}
