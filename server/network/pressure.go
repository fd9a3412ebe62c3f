package network

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/internal/admit"
)

// This file applies Limits.BufferTotal and OverflowTotal, which keep the buffers of many clients from displacing a full cache.

const (
	// maxCongestion is how long publishers wait for subscribers.
	maxCongestion = 1500 * time.Millisecond
	// abandonTime is how long a client may neither send nor read while it holds memory that the server needs.
	abandonTime = 5 * time.Second
	// minHeld is the memory below which closing or delaying a client is not worthwhile.
	minHeld = 1 << 10
	// leastPart divides Limits.OverflowTotal into the part that buffers and Limits.Backlogs cannot take from each other.
	leastPart = 4
	// shedInterval is the minimum time between two searches for lagging receivers.
	shedInterval = 5 * time.Millisecond
)

// pressure is the state of the limits on all buffers together.
type pressure struct {
	output         atomic.Int64 // memory of unsent output; a shared message counts once
	ciphertext     atomic.Int64 // memory that TLS connections keep between iterations
	queuedInput    atomic.Int64 // see CountQueuedInput
	records        atomic.Int64 // memory of the TLS records that are being read
	congestedSince atomic.Int64 // ms; 0 if subscribers keep up
	shedAt         atomic.Int64 // ms
	overflowed     atomic.Bool  // at the last sweep

	largestClient atomic.Pointer[Conn] // at the last sweep

	granters [inputKinds]granter

	congestionMu sync.Mutex // orders the opening and closing of publishers
	publishers   admit.Barrier
}

func (s *Server) chargeOutput(delta int64) {
	s.charge(delta)
	if s.output.Add(delta) <= int64(s.limits.Load().BufferTotal/2) {
		s.endCongestion()
	}
	s.buffersChanged(delta)
}

// LargestMessage returns the size of the largest message that waits for its receivers.
func (s *Server) LargestMessage() int64 { return s.messages.largest() }

// Class returns the class that SetClass has set. Any goroutine may call it.
func (c *Conn) Class() Class { return Class(c.class.Load()) }

// overBudget reports whether memory is full and bytes exceed Limits.BufferTotal.
func (s *Server) overBudget(bytes int64) bool {
	l := s.limits.Load()
	return l.MemoryFull != nil && bytes > int64(l.BufferTotal) && l.MemoryFull()
}

// buffers returns the temporary memory of all connections.
func (s *Server) buffers() int64 {
	return s.output.Load() + s.ciphertext.Load() + s.inputCost(s.partial.Load()+s.queuedInput.Load()+s.records.Load())
}

func (s *Server) inputCost(bytes int64) int64 {
	if s.limits.Load().CopiesInput {
		return 2 * bytes
	}
	return bytes
}

// exempt returns the memory of the largest client, because a single request may exceed the limits.
func (s *Server) exempt() int64 {
	return max(s.largestClient.Load().buffers(), s.granters[backlogInput].holder.Load().buffers())
}

// overflows reports whether memory is full, and buffers and backlogs together exceed Limits.OverflowTotal.
// It leaves out the largest client, or exempt bytes if they are more.
func (s *Server) overflows(exempt int64) bool {
	l, total := s.limits.Load(), s.buffers()
	room := int64(max(l.OverflowTotal, l.BufferTotal))
	if l.MemoryFull == nil || total <= room/leastPart {
		return false
	}
	if l.Backlogs != nil {
		backlogs, expected := l.Backlogs()
		if expected {
			backlogs = max(backlogs, room/leastPart)
		}
		room = max(room-backlogs, room/leastPart)
	}
	return total > room && total-max(exempt, s.exempt()) > room && l.MemoryFull()
}

// crowded reports whether memory is full and the buffers, without the largest client, exceed Limits.BufferTotal.
func (s *Server) crowded() bool {
	total := s.buffers()
	return s.overBudget(total) && s.overBudget(total-s.exempt())
}

// BufferRoom returns the part of Limits.OverflowTotal that the buffers leave, without the largest client.
// It is negative if they exceed it.
func (s *Server) BufferRoom() int64 {
	return int64(s.limits.Load().OverflowTotal) - max(s.buffers()-s.exempt(), 0)
}

// BacklogRoom returns the part of Limits.OverflowTotal that is left for one owner of Limits.Backlogs, if the other
// owners hold the given bytes. It takes no lock.
func (s *Server) BacklogRoom(others int64) int64 {
	return max(s.BufferRoom()-others, int64(s.limits.Load().OverflowTotal)/leastPart)
}

// BacklogRoom is Server.BacklogRoom. The result applies only if full is true. Any goroutine may call it.
func (c *Conn) BacklogRoom(others int64) (room int64, full bool) {
	isFull := c.srv.limits.Load().MemoryFull
	return c.srv.BacklogRoom(others), isFull != nil && isFull()
}

// measureOverflow decides whether a sweep closes stalled clients. It closes all or none, because waiting
// requests would immediately take the memory of a few.
func (s *Server) measureOverflow(all []*Conn) {
	var largest *Conn
	for _, c := range all {
		if !c.receivesMessages() && c.buffers() > largest.buffers() {
			largest = c
		}
	}
	s.largestClient.Store(largest)
	s.overflowed.Store(s.overflows(s.messages.largest()))
}

func (c *Conn) requestMemory() int64 {
	n := c.inputHeld() + c.queuedInput()
	if c.tls != nil {
		n += c.tls.record.Load()
	}
	return n
}

// buffers returns the memory of the requests and replies of c, which may be nil.
func (c *Conn) buffers() int64 {
	if c == nil {
		return 0
	}
	return c.srv.inputCost(c.requestMemory()) + c.outHeld.Load()
}

// InputPressed reports whether incomplete requests hold so much memory that further ones should wait in their sockets.
func (s *Server) InputPressed() bool {
	return s.overBudget(4 * (s.partial.Load() + s.queuedInput.Load()))
}

// CountQueuedInput adds to the bytes of complete commands that a handler keeps for later. InputPressed includes them.
func (s *Server) CountQueuedInput(delta int64) {
	s.queuedInput.Add(delta)
	s.buffersChanged(delta)
}

// QueueingSession is a Conn.Session that keeps complete commands for later.
type QueueingSession interface {
	// QueuedInput returns the session's part of Server.CountQueuedInput. Any goroutine may call it.
	QueuedInput() int64
}

func (c *Conn) queuedInput() int64 {
	if !c.greeted.Load() {
		return 0
	}
	if q, ok := c.Session.(QueueingSession); ok {
		return q.QueuedInput()
	}
	return 0
}

// OutputPressed reports whether a sender that can wait should do so, because memory is short and more output would
// not reach the client sooner. Any goroutine may ask.
func (c *Conn) OutputPressed() bool {
	output := c.srv.output.Load()
	return c.outSize.Load() > 0 && c.srv.overBudget(4*output) || c.queued.Load() >= flushAt && c.srv.overBudget(output)
}

func (s *Server) outputOverBudget() bool { return s.overBudget(s.output.Load()) }

// Congested reports whether publishers should wait for subscribers to catch up. The wait ends when half of
// Limits.BufferTotal is free. It also ends after maxCongestion, so that a slow subscriber cannot set their pace.
func (s *Server) Congested() bool {
	since := s.congestedSince.Load()
	return since != 0 && s.nowMs()-since < maxCongestion.Milliseconds()
}

// Congestion returns the barrier at which publishers wait while Congested is true, and otherwise nil.
func (s *Server) Congestion() *admit.Barrier {
	if !s.Congested() {
		return nil
	}
	return &s.publishers
}

func (s *Server) beginCongestion(now int64) {
	s.congestionMu.Lock()
	defer s.congestionMu.Unlock()
	if s.congestedSince.Load() == 0 {
		s.publishers.Close(maxCongestion)
		s.congestedSince.Store(now)
	}
}

// endCongestion wakes the publishers on another goroutine, because the caller may hold the lock of their mailbox.
func (s *Server) endCongestion() {
	if s.congestedSince.Load() == 0 || s.congestedSince.Swap(0) == 0 {
		return
	}
	go func() {
		s.congestionMu.Lock()
		defer s.congestionMu.Unlock()
		if s.congestedSince.Load() == 0 {
			s.publishers.Open()
		}
	}()
}

// receivesMessages reports whether other clients' commands cause the connection's output.
func (c *Conn) receivesMessages() bool { return c.Class() == PubSub || c.pushes.Load() }

// limitMessages starts a congestion, or closes the receivers that are furthest behind, if messages take too much memory.
func (s *Server) limitMessages() {
	now, last := s.nowMs(), s.shedAt.Load()
	if last <= now && now-last < shedInterval.Milliseconds() || !s.shedAt.CompareAndSwap(last, now) {
		return
	}
	// Connections that are being closed still count, so that no others are closed in their place.
	receivers := slices.DeleteFunc(s.all(), func(c *Conn) bool { return !c.receivesMessages() })
	var own, shared int64
	largest := s.messages.largest() // or the largest reply to a receiver's own command
	var furthest int
	for _, c := range receivers {
		own += c.outHeld.Load()
		largest = max(largest, c.outHeld.Load())
		shared += c.pinned.Load() + c.queued.Load()
		furthest = max(furthest, c.OutputSize())
	}
	limits, held := s.limits.Load(), own+min(shared, s.messages.held.Load())
	budget := int64(limits.BufferTotal)
	overflows := s.overflows(largest)
	if held <= budget/2 { // chargeOutput misses this while other clients have unread replies
		s.endCongestion()
	} else if held > budget || overflows {
		s.beginCongestion(now)
	}
	if held-largest <= budget || !overflows || limits.CloseStalled == nil || !limits.CloseStalled() {
		return
	}
	for _, c := range receivers {
		lags := c.outSize.Load() > 0 || c.withheld() > int64(furthest/2)
		if pending := c.OutputSize(); pending > furthest/2 && lags && !c.gone.Load() {
			c.noteOutputLimit(pending, false)
			c.Kill(ErrOutputLimit)
		}
	}
}

// abandoned reports whether a client has stopped in the middle of a request or reply, and holds memory that the
// server needs.
func (c *Conn) abandoned(now int64) bool {
	return c.srv.overflowed.Load() && c.requestMemory()+c.outHeld.Load() >= minHeld &&
		now-max(c.active.Load(), c.blockedSince.Load()) >= abandonTime.Milliseconds() && c.closable()
}

// closable reports whether Limits.OverflowTotal applies to the requests and replies of c.
func (c *Conn) closable() bool {
	mayClose := c.srv.limits.Load().MayClose
	return c.Class() == Normal && mayClose != nil && mayClose(c)
}

// abandonedRequest reports whether c is to be closed because the rest of its request does not arrive.
func (c *Conn) abandonedRequest(now int64) bool {
	if c.state&(parked|yielded|readable) != 0 || c.outSize.Load() > 0 || !c.abandoned(now) {
		return false
	}
	c.srv.counts.inputCuts.Add(1)
	c.srv.log.Warn("memory is full; closing a client that stopped sending in the middle of a command or transaction",
		"client", c.RemoteAddr(), "id", c.id, "bytes", c.requestMemory())
	return true
}
