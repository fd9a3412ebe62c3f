package server

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
)

// TestAWorkerDoesNotCollectCalls: in a cluster the context of a connection's goroutine collects
// calls to submit them. A worker that gets it next waits for its answers instead.
func TestAWorkerDoesNotCollectCalls(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	srv, c := member(t)
	for range 20 { // the pool may drop some
		l := srv.contexts.Get().(*execContext)
		l.out = new(protocol.Writer)
		l.openInflight(srv.log)
		srv.giveBack(l)
		c.conn.SetReadDeadline(time.Now().Add(10 * time.Second))
		c.expect("KEYS nothing*", "(empty array)")
	}
}
