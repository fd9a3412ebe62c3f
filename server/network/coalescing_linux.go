package network

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// coalescing has a loop pause between short iterations, so that requests gather, as a network card
// does between interrupts.
//
// A loop that is a little faster than its clients finds one request an iteration, and pays for a
// poll, and often a sleep, for each. With pauses it finds four or five. A request takes about a
// pause longer. So the loop pauses only where that saves time, and no client's rate depends on its
// latency: it decides anew after each window, by what came in it.
type coalescing struct {
	sleep func() // for about 60 us

	on    bool
	late  int       // grows by lateCost with each long pause, and shrinks by one with any other
	until time.Time // off until then, since too many were long

	since time.Time // the window's start
	reads int       // of connections in the window
	soon  int       // those of them that came within leastCycle of the same connection's last one
}

const (
	coalescingWindow = 5 * time.Millisecond
	// leastRate is in reads a second. Below it a pause costs more time than it saves.
	leastRate = 20_000
	// A client that sends again within leastCycle is probably limited by latency, and pauses would
	// lower its rate. There are none if more than one read in soonShare is of such a client.
	leastCycle = 400 * time.Microsecond
	soonShare  = 16
	// No pause follows work that took longIteration or more: requests have gathered meanwhile.
	longIteration = 64 * time.Microsecond
	// A pause takes longPause where timers are coarse, or others take the processor. Four such in a
	// row, or more than one in five, end the pauses for afterLongPauses.
	longPause          = 200 * time.Microsecond
	lateCost, mostLate = 4, 16
	afterLongPauses    = time.Second
)

// noteRead counts an event of a connection.
func (k *coalescing) noteRead(c *Conn, now time.Time) {
	us := uint32(now.UnixMicro())
	if k.reads++; us-c.readUs < uint32(leastCycle.Microseconds()) {
		k.soon++
	}
	c.readUs = us
}

// tryPause pauses, if that is of use, behind the work of a poll, which began then and took so long.
func (k *coalescing) tryPause(began time.Time, took time.Duration, clock func() time.Time) (done bool) {
	if window := began.Sub(k.since); window >= coalescingWindow {
		k.on = float64(k.reads) >= leastRate*window.Seconds() && k.soon*soonShare <= k.reads && !began.Before(k.until)
		k.since, k.reads, k.soon = began, 0, 0
	}
	if !k.on || took >= longIteration {
		return false
	}
	k.sleep()
	if clock().Sub(began)-took < longPause {
		k.late = max(k.late-1, 0)
	} else if k.late += lateCost; k.late >= mostLate {
		k.on, k.late, k.until = false, 0, began.Add(afterLongPauses)
	}
	return true
}

// sleepBriefly keeps the thread's processor, as pollEvents does. The kernel adds the thread's timer
// slack, 50 us by default (prctl(2), PR_SET_TIMERSLACK).
func sleepBriefly() {
	t := unix.NsecToTimespec(int64(5 * time.Microsecond))
	unix.RawSyscall(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&t)), 0, 0) //nolint:errcheck // a signal only ends it early
}

// coalesce pauses before a poll where that is of use.
func (l *loop) coalesce() (done bool) {
	return len(l.yielded) == 0 && l.srv.limits.Load().Coalesce && l.coalescing.tryPause(l.polled, l.served.Sub(l.polled), l.srv.clock)
}
