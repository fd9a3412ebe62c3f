package network

import "time"

// Stalled reports whether a loop has left a slow call of a handler behind, and that call is still running.
func (s *Server) Stalled() bool { return s.stalledCalls.Load() != 0 }

// Responds tells whether all event loops do within a time what they are asked. A server
// that is being closed has none to be asked. A loop's oldest stalled call must return too, because it may be deadlocked.
func (s *Server) Responds(patience time.Duration) bool {
	done := make(chan struct{}, len(s.loops))
	for _, l := range s.loops {
		l.do(func() { l.afterStall(func() { done <- struct{}{} }) })
	}
	limit := time.NewTimer(patience)
	defer limit.Stop()
	for range s.loops {
		select {
		case <-done:
		case <-s.stopping:
			return true
		case <-limit.C:
			return false
		}
	}
	return true
}
