package drill

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync/atomic"
	"time"
)

// ErrBusy: the machine has too much to do for a drill that has bounds of time.
var ErrBusy = errors.New("the machine is too busy for reliable timing")

// busyness is how late a program is woken on this machine, which says whether bounds of time can be
// judged.
type busyness struct{ latest atomic.Int64 }

const (
	nap     = 10 * time.Millisecond
	tooLate = 100 * time.Millisecond
)

// watch measures until ctx ends.
func (b *busyness) watch(ctx context.Context) {
	for ctx.Err() == nil {
		began := time.Now()
		time.Sleep(nap)
		if late := int64(time.Since(began) - nap); late > b.latest.Load() {
			b.latest.Store(late)
		}
	}
}

// err is ErrBusy with the measure, or nil.
func (b *busyness) err() error {
	late := time.Duration(b.latest.Load())
	if want := wanted(); late < tooLate && want > mostWanted {
		return fmt.Errorf("%w (%.0f runnable threads per CPU); retry when the load is lower", ErrBusy, want)
	}
	if late < tooLate {
		return nil
	}
	return fmt.Errorf("%w (a %s sleep took %s); retry when the load is lower", ErrBusy, nap, short(nap+late))
}

// mostWanted is how many threads may want each processor. A drill's own are woken in time however many others compute,
// and yet get little done.
const mostWanted = 10

// wanted is how many want each processor, over the last minute; 0 where the system does not say.
func wanted() (threads float64) {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return 0
	}
	fmt.Sscan(string(text), &threads) //nolint:errcheck // then it is 0
	return threads / float64(runtime.NumCPU())
}

// holdTime is hold for a bound of time, which is not judged on a machine that is too busy.
func (r *run) holdTime(what string, took, bound time.Duration) {
	if took > bound && r.busy.err() != nil {
		r.note(what, fmt.Sprintf("%-12v [SKIP] expected at most %s, but %v", short(took), bound, ErrBusy))
		return
	}
	r.hold(what, short(took), fmt.Sprintf("at most %s", bound), took <= bound)
}
