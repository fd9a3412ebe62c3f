package session_test

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestAWorkerDoesNotCollectCalls: in a cluster the context of a connection's goroutine collects
// calls to submit them. A worker that gets it next waits for its answers instead.
func TestAWorkerDoesNotCollectCalls(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	srv, c := member(t)
	for range 20 { // the pool may drop some
		srv.Sessions().PoolCollectingContext()
		c.Conn.SetReadDeadline(time.Now().Add(10 * time.Second))
		c.Expect("KEYS nothing*", "(empty array)")
	}
}
