package mirror

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyALongWaitWithChangesIsAFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, pt := &Mirror{o: Options{Logger: slog.New(slog.DiscardHandler)}}, new(partition)
		expect := func(when string, d time.Duration, advanced, want bool) {
			for range d / roundEvery {
				m.noteProgress(pt, advanced)
				time.Sleep(roundEvery)
			}
			if (pt.fault() != "") != want {
				t.Errorf("%s: the fault is %q", when, pt.fault())
			}
		}
		expect("idle", time.Minute, false, false)
		pt.queue = []change{{key: "k"}}
		expect("brief wait", stuckAfter/2, false, false)
		expect("long wait", stuckAfter, false, true)
		expect("progress", time.Minute, true, false)
	})
}
