// Package ratelimit delays attempts after failures, and limits how often the failures are logged. Limiter
// counts failures by address. Logins also distinguishes user names and passwords.
//
// The first ten failures cost nothing. After that, the delay doubles with each failure, up to one second.
// One failure is forgiven each second.
//
// The caller does the waiting and the logging, and supplies the time.
package ratelimit

import (
	"maps"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

const (
	free        = 10 // failures that cost nothing
	shortest    = 16 * time.Millisecond
	longest     = time.Second
	most        = free + 7 // shortest doubled so often is over longest
	forgiveness = time.Second

	maxAddresses = 4096
	logEvery     = time.Minute // of one address
	maxLogged    = 10          // lines in that time, of all addresses
)

// Limiter knows the addresses from which attempts have failed lately. Its zero value knows
// none.
type Limiter struct {
	total atomic.Uint64

	mu      sync.Mutex // guards what follows
	from    map[netip.Addr]*failures
	swept   time.Time // when the forgiven ones were looked for
	logged  int       // lines since window
	window  time.Time
	skipped int // failures that no line has told of
}

// failures are those of one address.
type failures struct {
	bucket
	told   time.Time     // zero: nothing was logged
	logins loginFailures // used only by Logins
}

// Total is how many attempts have failed since the start.
func (l *Limiter) Total() uint64 { return l.total.Load() }

// Failed notes an attempt that has failed. tell is how many failures the caller is to log a line
// about; 0: none is due.
func (l *Limiter) Failed(from netip.Addr, now time.Time) (tell int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.toLog(l.count(from, now), now)
}

// count records a failure and returns the entry of its address. The caller holds mu.
func (l *Limiter) count(from netip.Addr, now time.Time) *failures {
	l.total.Add(1)
	from = network(from)
	f := l.from[from]
	if f == nil {
		f = new(failures)
		l.add(from, f, now)
	}
	f.add(now)
	return f
}

// toLog returns the number of failures to report in a log line, or 0 if no line is due. The caller holds mu.
func (l *Limiter) toLog(f *failures, now time.Time) (tell int) {
	l.skipped++
	if now.Sub(l.window) >= logEvery {
		l.window, l.logged = now, 0
	}
	if l.logged >= maxLogged || !f.told.IsZero() && now.Sub(f.told) < logEvery {
		return 0
	}
	f.told = now
	l.logged++
	tell, l.skipped = l.skipped, 0
	return tell
}

// add makes room first, if there is none: by those that are forgiven, else by any.
func (l *Limiter) add(from netip.Addr, f *failures, now time.Time) {
	if l.from == nil {
		l.from = make(map[netip.Addr]*failures)
	}
	if len(l.from) >= maxAddresses && now.Sub(l.swept) >= forgiveness { // looks at all
		l.swept = now
		maps.DeleteFunc(l.from, func(_ netip.Addr, f *failures) bool { return f.failures(now) == 0 })
	}
	for a := range l.from {
		if len(l.from) < maxAddresses {
			break
		}
		delete(l.from, a)
	}
	l.from[from] = f
}

// network is what one host has: of IPv6 it is 64 bits.
func network(a netip.Addr) netip.Addr {
	a = a.Unmap()
	if !a.Is6() {
		return a
	}
	p, err := a.WithZone("").Prefix(64)
	if err != nil {
		return a
	}
	return p.Addr()
}
