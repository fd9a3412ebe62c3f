package recorder

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/stats"
)

// commandWindow keeps the last two readings of all commands, which are ten seconds apart. Rates are
// computed from the older one, so they cover ten to twenty seconds.
type commandWindow struct {
	mu          sync.Mutex
	older, last commandReadings // guarded by mu
}

type commandReadings struct {
	at time.Time
	of map[int]*stats.Reading // by command ID; commands that were never called are absent
}

// turn takes a new reading and drops the oldest.
func (w *commandWindow) turn(r *Recorder) {
	now := r.readCommands()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.older, w.last = w.last, now
}

// since returns the older reading, or an empty reading at start if there is none.
func (w *commandWindow) since(start time.Time) commandReadings {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.older.of == nil {
		return commandReadings{at: start}
	}
	return w.older
}

func (r *Recorder) readCommands() commandReadings {
	all := commandReadings{at: time.Now(), of: map[int]*stats.Reading{}}
	for i := range r.o.Table.All() {
		if r.o.Stats.Called(i) { // a reading is 4 KB, and most commands are never called
			all.of[i] = new(stats.Reading)
			r.o.Stats.Read(i, all.of[i])
		}
	}
	return all
}

// recentCommands returns the commands of the last ten to twenty seconds, by share of CPU time.
func (r *Recorder) recentCommands() (seconds float64, list []activity.Command) {
	was, now := r.commands.since(r.o.Started), r.readCommands()
	seconds = max(now.at.Sub(was.at).Seconds(), 1e-3)
	all := 0.0
	list = []activity.Command{}
	for i, c := range now.of { // order: sorted below
		if old := was.of[i]; old != nil {
			c.Sub(old)
		}
		if c.Calls+c.Rejected == 0 {
			continue
		}
		all += float64(c.Nanos)
		list = append(list, activity.Command{
			Name: r.o.Table.All()[i].FullName(), PerSecond: float64(c.Calls) / seconds, Failed: float64(c.Failed+c.Rejected) / seconds,
			Mean: float64(c.Times.Mean()) / 1000, P50: float64(c.Times.Percentile(50)) / 1000, P99: float64(c.Times.Percentile(99)) / 1000,
			Ran: float64(c.Nanos) / 1000 / seconds, Share: float64(c.Nanos),
		})
	}
	for i := range list {
		list[i].Share /= max(all, 1)
	}
	slices.SortFunc(list, func(a, b activity.Command) int {
		return cmp.Or(cmp.Compare(b.Share, a.Share), cmp.Compare(a.Name, b.Name))
	})
	return seconds, list[:min(len(list), rowsShown)]
}
