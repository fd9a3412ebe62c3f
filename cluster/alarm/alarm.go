// Package alarm wakes a goroutine on time.
//
// The runtime's timers ring up to a millisecond late where a process has nothing else to do, since
// it waits in whole milliseconds for the network then. That is as long as a round trip between
// machines of one rack takes several times over. An alarm is a timer of the system's, whose end
// comes as bytes from the network do.
//
// The deterministic simulation (build tag seeded) gets the runtime's timers, because a system timer
// would make the order of goroutines depend on real time.
package alarm

import (
	"os"
	"time"
)

// Alarm rings once each time it is set. One goroutine may wait for it.
type Alarm struct {
	system *os.File    // nil: the system has none
	timer  *time.Timer // then
	end    chan struct{}
}

// New returns an alarm that is not set. Close gives back what it takes.
func New() *Alarm {
	a := &Alarm{system: open()}
	if a.system == nil {
		a.timer, a.end = time.NewTimer(time.Hour), make(chan struct{})
		a.timer.Stop()
	}
	return a
}

// Set has the alarm ring after a time, and not when it was to before.
func (a *Alarm) Set(d time.Duration) {
	d = max(d, 1)
	if a.system == nil {
		a.timer.Reset(d)
		return
	}
	set(a.system, d)
}

// Wait returns when the alarm has rung; false: it is closed.
func (a *Alarm) Wait() bool {
	if a.system != nil {
		var rings [8]byte
		_, err := a.system.Read(rings[:])
		return err == nil
	}
	select {
	case <-a.timer.C:
		return true
	case <-a.end:
		return false
	}
}

// Close ends the wait, and is called once.
func (a *Alarm) Close() {
	if a.system != nil {
		_ = a.system.Close()
		return
	}
	a.timer.Stop()
	close(a.end)
}
