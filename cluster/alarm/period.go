package alarm

import "time"

// Tick is the period at which an idle node wakes in any case.
const Tick = 100 * time.Millisecond

// UntilNext returns the time until the wall clock is at the next multiple of period: more than 0, at most period.
//
// Periodic work that waits for it is done in one wake-up with all other such work. In an idle
// process a wake-up costs more than the work does.
func UntilNext(period time.Duration) time.Duration {
	return period - time.Duration(uint64(time.Now().UnixNano())%uint64(period))
}

// LastTickWithin returns the time until the last Tick that is at most d away; d if there is none.
func LastTickWithin(d time.Duration) time.Duration {
	next := UntilNext(Tick)
	if d < next {
		return d
	}
	return d - (d-next)%Tick
}
