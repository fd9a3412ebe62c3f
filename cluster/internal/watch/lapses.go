package watch

import (
	"slices"
	"sync"
	"time"
)

// A lapse is a time in which this node has heard no other, because it was stalled or its network was down. What it has
// missed meanwhile is no evidence against anybody else. Health probes arrive every healthEvery, so a healthy node has none.

const (
	// minLapse is the shortest lapse. A longer heartbeat raises it.
	minLapse = 500 * time.Millisecond
	// lapseMemory is how long a lapse counts as a symptom.
	lapseMemory = 30 * time.Second
	// maxAftermath limits how long connections may still be broken after a lapse. TCP backs off for about as long as it lasted.
	maxAftermath = 4 * time.Second
)

// Lapses describes the recent lapses of this node.
type Lapses struct {
	Since  time.Duration // since the end of the last one, and at least 1 ns; 0 if there has been none
	Count  int           // within lapseMemory
	Total  time.Duration // the length of all since the node started
	Recent bool          // the last one lasts, or other nodes may not have reconnected yet
}

// lapseWatch holds times on the clock local.Process.Now.
type lapseWatch struct {
	mu        sync.Mutex      // guards the fields below
	checkedAt time.Duration   // 0 before the first check
	began     time.Duration   // of the last lapse
	ends      []time.Duration // of the recent lapses; the last one is kept, and grows while it lasts
	earlier   time.Duration   // the length of all lapses before the last one
	deaf      bool            // the last check has heard nobody
}

// Lapses checks whether this node hears others, and returns the result.
func (w *Watcher) Lapses() Lapses {
	l := &w.lapses
	l.mu.Lock()
	defer l.mu.Unlock()

	now := w.proc.Now()
	l.check(now, w.silence(), max(w.options.Heartbeat, minLapse))
	if len(l.ends) == 0 {
		return Lapses{}
	}

	end := l.ends[len(l.ends)-1]
	x := Lapses{Since: max(now-end, 1), Total: l.earlier + end - l.began, Recent: now-end <= min(end-l.began, maxAftermath)}
	if now-end < lapseMemory {
		x.Count = len(l.ends)
	}
	return x
}

// silence returns the time since any member was heard. It returns 0 with fewer than two other members, because the
// failure of the only one would look the same, and while a starting node has no connection yet.
func (w *Watcher) silence() time.Duration {
	peers := w.metadata.Peers()
	if len(peers) < 2 || w.proc.Starting() {
		return 0
	}

	least, heard := lapseMemory, w.proc.Bus().Heard()
	for _, id := range peers {
		if ago, linked := heard[id]; linked {
			least = min(least, ago)
		}
	}
	return least
}

func (l *lapseWatch) check(now, silence, shortest time.Duration) {
	// A stalled process finds messages waiting when it resumes, so it notices its lapse only by the late check.
	gap := silence
	if l.checkedAt != 0 {
		gap = max(min(gap, now-l.checkedAt+shortest), now-l.checkedAt)
	}

	switch {
	case l.deaf:
		l.ends[len(l.ends)-1] = now
	case gap >= shortest:
		if n := len(l.ends); n > 0 {
			l.earlier += l.ends[n-1] - l.began
		}
		l.ends = slices.DeleteFunc(l.ends, func(end time.Duration) bool { return now-end >= lapseMemory })
		l.began, l.ends = now-gap, append(l.ends, now)
	}
	l.checkedAt, l.deaf = now, silence >= shortest
}
