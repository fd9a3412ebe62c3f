// Package handshake runs the server side of TLS handshakes at a lower priority than all other work of the process.
//
// Go has no goroutine priorities, so a thousand runnable handshakes would delay every heartbeat by a second. A
// handshake therefore needs a turn to compute. It asks for one when a complete record has arrived, and returns it
// before it touches the socket again, so a silent peer holds none. There is one turn per two processors. After each
// cycle of a few handshakes, the turn stays unused until other goroutines and ready sockets have been served.
//
// Handshakes that have started go first. New ones wait in one queue per listener, and the queues alternate.
package handshake

import (
	"container/list"
	"runtime"
	"sync"
	"time"
)

// Queue identifies the handshakes that wait in line with each other.
type Queue int

// The queues of a node.
const (
	Clients Queue = iota
	Refused       // clients that will only be told that there are too many
	HTTP
	Bus
	started // handshakes of any listener in which the server has already replied
)

const (
	// standingBacklog is the wait after which a queue serves its newest handshake first. In arrival order, every
	// client of a long queue would time out just before or after its turn.
	standingBacklog = 100 * time.Millisecond
	// hangUpCheck is how often a waiting handshake checks that its peer is still there.
	hangUpCheck = 500 * time.Millisecond
	// Peers that leave after the server's reply are short of CPU themselves, and more replies only add to their work.
	// Under a standing backlog, the scheduler pauses for backOff times the time that they have wasted.
	backOff  = 4
	maxDebt  = 200 * time.Millisecond
	maxPause = 20 * time.Millisecond
	// fullTurn is about the time of the fastest key exchange and signature. A shorter turn counts as a fraction.
	fullTurn = 150 * time.Microsecond
)

// Stats describes the handshakes of the process. All fields except Waiting are totals since its start.
type Stats struct {
	Waiting   int // for a turn, or at a Gate
	Completed int64
	Failed    int64
	Abandoned int64         // by peers that hung up
	Busy      time.Duration // in turns
	Waited    time.Duration // for turns
}

// ReadStats returns the current statistics.
func ReadStats() Stats { return process.readStats() }

// process is shared by all listeners and embedded servers, because they share the processors.
var process = &scheduler{turns: func() int { return max(1, runtime.GOMAXPROCS(0)/2) }, yield: awaitIdle}

type scheduler struct {
	turns func() int
	yield func() // returns when other work has run

	mu      sync.Mutex // guards the following fields
	queues  [started + 1]list.List
	last    Queue         // the queue of new handshakes that was served last
	taken   int           // turns
	resting int           // taken turns that wait for yield
	spent   time.Duration // in this cycle, at most fullTurn per turn
	debt    time.Duration // see backOff
	stats   Stats
}

type waiter struct {
	since   time.Time
	granted chan struct{}
}

func (s *scheduler) readStats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	stats := s.stats
	for i := range s.queues {
		stats.Waiting += s.queues[i].Len()
	}
	return stats
}

// acquire waits for a turn. It returns false, and no turn, if gone reports that the peer has left.
func (s *scheduler) acquire(q Queue, gone func() bool) bool {
	w := &waiter{since: time.Now(), granted: make(chan struct{}, 1)}
	s.mu.Lock()
	place := s.queues[q].PushBack(w)
	s.grant()
	s.mu.Unlock()
	check := time.NewTicker(hangUpCheck)
	defer check.Stop()
	for {
		select {
		case <-w.granted:
			if gone() {
				s.free()
				return false
			}
			return true
		case <-check.C:
			if gone() && s.leave(q, place) {
				return false
			}
		}
	}
}

// leave removes a waiter from its queue, unless it has just been granted a turn.
func (s *scheduler) leave(q Queue, place *list.Element) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(place.Value.(*waiter).granted) > 0 {
		return false
	}
	s.remove(&s.queues[q], place)
	return true
}

func (s *scheduler) remove(queue *list.List, place *list.Element) *waiter {
	w := queue.Remove(place).(*waiter)
	s.stats.Waited += time.Since(w.since)
	return w
}

// release returns a turn that was used for the given time. A cycle has perCycle full turns.
func (s *scheduler) release(used time.Duration, perCycle int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stats.Busy += used
	if s.spent += min(used, fullTurn); s.spent < time.Duration(max(perCycle, 1))*fullTurn {
		s.taken--
		s.grant()
		return
	}
	s.spent = 0
	if s.resting++; s.resting == 1 {
		go s.rest(s.takePause(used))
	}
}

// takePause returns how long to back off after a turn. The caller holds mu.
func (s *scheduler) takePause(used time.Duration) time.Duration {
	if !hasBacklog(&s.queues[Clients]) {
		s.debt = 0
	}
	pause := min(s.debt, backOff*used, maxPause)
	s.debt -= pause
	return pause
}

func hasBacklog(queue *list.List) bool {
	return queue.Len() > 0 && time.Since(queue.Front().Value.(*waiter).since) > standingBacklog
}

// rest frees all resting turns after other work has run.
func (s *scheduler) rest(pause time.Duration) {
	time.Sleep(pause)
	s.yield()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taken, s.resting = s.taken-s.resting, 0
	s.grant()
}

// free returns a turn that was not used.
func (s *scheduler) free() { s.release(0, 1) }

// grant gives the free turns to waiters. The caller holds mu.
func (s *scheduler) grant() {
	for turns := s.turns(); s.taken < turns; s.taken++ {
		w := s.next()
		if w == nil {
			return
		}
		w.granted <- struct{}{}
	}
}

// next removes and returns the waiter whose turn it is, or nil. The caller holds mu.
func (s *scheduler) next() *waiter {
	if queue := &s.queues[started]; queue.Len() > 0 {
		return s.remove(queue, queue.Front())
	}
	for range started {
		s.last = (s.last + 1) % started
		queue := &s.queues[s.last]
		if place := queue.Front(); place != nil {
			if hasBacklog(queue) {
				place = queue.Back()
			}
			return s.remove(queue, place)
		}
	}
	return nil
}

// countAtGate records a change in the number of sockets that wait at a Gate.
func (s *scheduler) countAtGate(delta int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stats.Waiting += delta
}

// count records the result of a handshake whose turns took the given time.
func (s *scheduler) count(err error, used time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil:
		s.stats.Completed++
	case IsHangUp(err):
		s.stats.Abandoned++
		s.debt = min(s.debt+backOff*used, maxDebt)
	default:
		s.stats.Failed++
	}
}
