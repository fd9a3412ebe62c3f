package workload

import (
	"maps"
	"time"
)

// This file tells the sustained transactions of an application from a burst, such as a bulk load.

const (
	// sustainedMinutes is the number of minutes with transactions from which a prefix enters the history. They need not
	// be consecutive, so that a periodic job qualifies, but maxIdle without any restarts the count.
	sustainedMinutes = 5
	maxIdle          = 2 * time.Hour
	// A prefix is ongoing if its transactions have lasted for ongoingTime, and the last one is more recent than that.
	// A pause of maxPause starts a new run.
	ongoingTime = 5 * time.Second
	maxPause    = 10 * time.Second

	maxActivePrefixes = 512
)

// prefixActivity records when transactions used each prefix. Times are durations since the first measurement.
type prefixActivity struct {
	began, now time.Duration // of the last interval
	prefixes   map[string]activity
}

type activity struct {
	minutes            int
	counted            time.Duration // the start of the last of these minutes
	runStart, lastUsed time.Duration
}

// advance moves to the end of the next interval.
func (a *prefixActivity) advance(elapsed time.Duration) {
	a.began, a.now = a.now, a.now+elapsed
	maps.DeleteFunc(a.prefixes, func(_ string, x activity) bool { return a.now-x.lastUsed > maxIdle })
}

// use records that transactions used a prefix in the last interval.
func (a *prefixActivity) use(prefix string) {
	x, known := a.prefixes[prefix]
	if a.prefixes == nil {
		a.prefixes = map[string]activity{}
	}
	if !known && len(a.prefixes) >= maxActivePrefixes {
		a.forgetOldest()
	}
	if !known || a.now-x.counted >= time.Minute {
		x.minutes, x.counted = x.minutes+1, a.now
	}
	if !known || a.began-x.lastUsed >= maxPause {
		x.runStart = a.now
	}
	x.lastUsed = a.now
	a.prefixes[prefix] = x
}

func (a *prefixActivity) forgetOldest() {
	oldest, at := "", a.now+1
	for prefix, x := range a.prefixes { // order: the minimum
		if x.lastUsed < at || x.lastUsed == at && prefix < oldest {
			oldest, at = prefix, x.lastUsed
		}
	}
	delete(a.prefixes, oldest)
}

func (a *prefixActivity) sustained(prefix string) bool {
	return a.prefixes[prefix].minutes >= sustainedMinutes
}

// unproven reports whether the transactions on a prefix are ongoing, but may still turn out to be a burst.
func (a *prefixActivity) unproven(prefix string) bool {
	x := a.prefixes[prefix]
	return !a.sustained(prefix) && x.lastUsed-x.runStart >= ongoingTime && a.now-x.lastUsed < ongoingTime
}
