package client

import (
	"sync/atomic"
	"time"
)

// health holds the circuit breakers of a client. There are two, so that callers with short
// deadlines cannot take a slow cache away from callers that can wait for it.
type health struct {
	failed   breaker      // counts errors; applies to all calls
	slow     breaker      // counts overdue replies; applies to calls with a time allowance
	incident atomic.Int64 // Unix ns of the last failure or recovery
}

// sick reports whether errors have opened the breaker.
func (h *health) sick() bool { return h.failed.until.Load() != 0 }

// down reports whether a call with the given allowance should skip the cache.
func (h *health) down(allowed time.Duration) bool {
	if h.sick() {
		return h.failed.rejects()
	}
	return allowed != unlimited && h.slow.rejects()
}

// saw records the outcome of a request.
func (h *health) saw(down bool) {
	switch {
	case down:
		h.failed.fail()
	case h.failed.failures.Load() == 0 && h.slow.failures.Load() == 0:
		return
	default:
		h.failed.reset()
		h.slow.reset()
	}
	h.noteIncident()
}

// sawOverdue records a request that outlasted its caller's allowance.
func (h *health) sawOverdue() {
	h.slow.fail()
	h.noteIncident()
}

func (h *health) noteIncident() { h.incident.Store(time.Now().UnixNano()) }

// troubledWithin reports whether the cache failed or recovered during the last d.
func (h *health) troubledWithin(d time.Duration) bool {
	at := h.incident.Load()
	return at != 0 && time.Now().UnixNano()-at < int64(d)
}

// breaker opens after sickAfter consecutive failures. It then admits one call per sickFor.
type breaker struct {
	failures atomic.Int32
	until    atomic.Int64 // Unix ns at which the next call is admitted; 0 while closed
}

const (
	sickAfter = 3
	sickFor   = 200 * time.Millisecond
)

func (b *breaker) rejects() bool {
	until := b.until.Load()
	if until == 0 {
		return false
	}
	now := time.Now().UnixNano()
	return now < until || !b.until.CompareAndSwap(until, now+int64(sickFor))
}

func (b *breaker) fail() {
	if b.failures.Add(1) >= sickAfter {
		b.until.Store(time.Now().Add(sickFor).UnixNano())
	}
}

func (b *breaker) reset() {
	b.failures.Store(0)
	b.until.Store(0)
}
