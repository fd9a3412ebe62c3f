package admit

import (
	"sync"
	"time"
)

// Meter measures the waits for one reason. The caller supplies the times, from any monotonic clock, because an event
// loop already has one. The zero value is ready, and its methods may be called concurrently.
type Meter struct {
	mu      sync.Mutex
	reading Reading
	at      time.Duration // up to which reading.Seconds is counted
}

// Reading is the state of a Meter.
type Reading struct {
	Waiting int64   // waits in progress
	Total   int64   // waits that have begun
	Seconds float64 // of all waits, including those in progress; it never decreases
}

// Begin records the start of a wait.
func (m *Meter) Begin(now time.Duration) { m.update(now, 1) }

// End records the end of a wait.
func (m *Meter) End(now time.Duration) { m.update(now, -1) }

// Read returns the state at the given time.
func (m *Meter) Read(now time.Duration) Reading { return m.update(now, 0) }

func (m *Meter) update(now time.Duration, change int64) Reading {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := &m.reading
	if r.Waiting == 0 {
		m.at = now
	} else if now > m.at {
		r.Seconds, m.at = r.Seconds+float64(r.Waiting)*(now-m.at).Seconds(), now
	}
	r.Waiting, r.Total = r.Waiting+change, r.Total+max(change, 0)
	return *r
}
