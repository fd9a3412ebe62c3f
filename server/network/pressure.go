package network

import (
	"slices"
	"sync/atomic"
	"time"
)

// This file applies Limits.BufferTotal, which keeps the buffers of many clients from displacing a full cache.

const (
	// maxCongestion is how long publishers wait for subscribers. It includes a sweep after stallTime.
	maxCongestion = stallTime + time.Second
	// abandonTime is how long a client may neither send nor read while it holds memory that the server needs.
	abandonTime = 2 * time.Second
	// minAbandoned is the memory below which closing a client is not worthwhile.
	minAbandoned = 16 << 10
	// shedInterval is the minimum time between two searches for lagging receivers.
	shedInterval = 5 * time.Millisecond
)

// pressure is the state of the limits on all buffers together.
type pressure struct {
	output         atomic.Int64 // memory of unsent output; a shared message counts once
	ciphertext     atomic.Int64 // memory that TLS connections keep between iterations
	queuedInput    atomic.Int64 // see CountQueuedInput
	largestClient  atomic.Int64 // its buffers at the last sweep
	congestedSince atomic.Int64 // ms; 0 if subscribers keep up
	shedAt         atomic.Int64 // ms
}

func (s *Server) chargeOutput(delta int64) {
	s.charge(delta)
	if s.output.Add(delta) <= int64(s.limits.Load().BufferTotal/2) && s.congestedSince.Load() != 0 {
		s.congestedSince.Store(0)
	}
}

// overBudget reports whether memory is full and bytes exceed Limits.BufferTotal.
func (s *Server) overBudget(bytes int64) bool {
	l := s.limits.Load()
	return l.MemoryFull != nil && bytes > int64(l.BufferTotal) && l.MemoryFull()
}

// InputPressed reports whether incomplete requests hold so much memory that further ones should wait in their sockets.
func (s *Server) InputPressed() bool {
	return s.overBudget(4 * (s.partial.Load() + s.queuedInput.Load()))
}

// CountQueuedInput adds to the bytes of complete commands that a handler keeps for later. InputPressed includes them.
func (s *Server) CountQueuedInput(delta int64) { s.queuedInput.Add(delta) }

// OutputPressed reports whether a sender that can wait should buffer as little as possible. Any goroutine may ask.
func (c *Conn) OutputPressed() bool { return c.srv.overBudget(4 * c.srv.output.Load()) }

func (s *Server) outputOverBudget() bool { return s.overBudget(s.output.Load()) }

// Congested reports whether publishers should wait for subscribers to catch up. The wait ends when half of
// Limits.BufferTotal is free. It also ends after maxCongestion, so that a slow subscriber cannot set their pace.
func (s *Server) Congested() bool {
	since := s.congestedSince.Load()
	return since != 0 && s.nowMs()-since < maxCongestion.Milliseconds()
}

// receivesMessages reports whether other clients' commands cause the connection's output.
func (c *Conn) receivesMessages() bool { return Class(c.class.Load()) == PubSub || c.pushes.Load() }

// limitMessages starts a congestion, or closes the receivers that are furthest behind, if messages take too much memory.
func (s *Server) limitMessages() {
	now, last := s.nowMs(), s.shedAt.Load()
	if last <= now && now-last < shedInterval.Milliseconds() || !s.shedAt.CompareAndSwap(last, now) {
		return
	}
	// Connections that are being closed still count, so that no others are closed in their place.
	receivers := slices.DeleteFunc(s.all(), func(c *Conn) bool { return !c.receivesMessages() })
	var own, shared int64
	var furthest int
	for _, c := range receivers {
		own += c.outHeld.Load()
		shared += c.pinned.Load() + c.queued.Load()
		furthest = max(furthest, c.OutputSize())
	}
	limits, held := s.limits.Load(), own+min(shared, s.messages.held.Load())
	if held > int64(limits.BufferTotal) {
		s.congestedSince.CompareAndSwap(0, now)
	}
	if held-s.messages.largest() <= 2*int64(limits.BufferTotal) || limits.CloseStalled == nil || !limits.CloseStalled() {
		return
	}
	for _, c := range receivers {
		if pending := c.OutputSize(); pending > furthest/2 && c.outSize.Load() > 0 && !c.gone.Load() {
			c.noteOutputLimit(pending, false)
			c.Kill(ErrOutputLimit)
		}
	}
}

// abandoned reports whether a client has stopped in the middle of a request or reply, and holds memory that the
// server needs. The largest client is left out of the total, because a single request may exceed it.
func (c *Conn) abandoned(now int64) bool {
	s := c.srv
	if c.inputHeld()+c.outHeld.Load() < minAbandoned || now-max(c.active.Load(), c.blockedSince.Load()) < abandonTime.Milliseconds() {
		return false
	}
	mayClose := s.limits.Load().MayClose
	return Class(c.class.Load()) == Normal && s.overBudget(s.output.Load()+s.partial.Load()-s.largestClient.Load()) &&
		mayClose != nil && mayClose(c)
}

// abandonedRequest reports whether c is to be closed because the rest of its request does not arrive.
func (c *Conn) abandonedRequest(now int64) bool {
	if c.state&(parked|yielded|readable) != 0 || c.outSize.Load() > 0 || !c.abandoned(now) {
		return false
	}
	c.srv.counts.inputCuts.Add(1)
	c.srv.log.Warn("memory is full; closing a client that stopped sending in the middle of a command",
		"client", c.RemoteAddr(), "id", c.id, "bytes", c.inputHeld())
	return true
}
