package session_test

import (
	"bytes"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/internal/wakeup"
	"github.com/cachedserver/cached/server/multikey"
)

// unservedClient takes every wakeup and stays at the head of its queues.
type unservedClient struct{}

func (unservedClient) Idle() bool { return true }

func (unservedClient) Wake(bool) <-chan struct{} {
	done := make(chan struct{})
	close(done)
	return done
}

func TestQueuedPopMakesAnAttemptBeforeItTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVirtual(t, 2)
		defer v.close()
		srv, c := v.servers[0], v.clients[0]
		call := command.Call{Args: bytes.Fields([]byte("BLPOP a b 0")), DB: srv.Keyspace.View(), Out: new(protocol.Writer), Settings: srv.Settings.Load()}
		call.Cmd, _ = srv.Table.Resolve(call.Args)
		var w multikey.Wait
		if err := srv.Cluster.Parts.With(func(r *multikey.Runner) { w, _ = r.WaitOf(&call) }); err != nil {
			t.Fatal(err)
		}
		for range 2 * wakeup.Backlog {
			defer srv.Cluster.Wakeups.Remove(srv.Cluster.Wakeups.Add(unservedClient{}, 0, w.Signals, false))
		}
		c.Expect("RPUSH a job", "(integer) 1")
		if ahead := srv.Cluster.Wakeups.Ahead(0, w.Signals[0]); ahead != 2*wakeup.Backlog {
			t.Fatalf("%d clients are ahead, want %d", ahead, 2*wakeup.Backlog)
		}
		c.Expect("BLMOVE a b LEFT LEFT 0.005", "job")
	})
}

// Celery exits if BRPOP returns an error. The test uses real time, because goroutines wait for the holder's mutex.
func TestBlockingPopOutlastsALockTimeout(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	v := startVirtual(t, 2, "--busy-reply-threshold", "60000")
	defer v.shutDown()
	c := v.clients[0]
	c.Expect("RPUSH b job", "(integer) 1")
	var locked atomic.Bool
	var holders sync.WaitGroup
	defer holders.Wait()
	for _, srv := range v.servers { // the batch cannot be forwarded, so only the leader runs it
		holders.Go(func() {
			srv.Log.Transact(&engine.Batch{DB: srv.Keyspace.View(), Keys: [][]byte{[]byte("{a}other")}, Out: new(protocol.Writer), Body: func(*engine.Tx) {
				if !locked.Swap(true) {
					time.Sleep(10 * time.Second)
				}
			}})
		})
	}
	servertest.Eventually(t, "the partition is locked", locked.Load)
	c.Expect("BLMOVE b a LEFT LEFT 1", "job", "LLEN a", "(integer) 1")
}

func (unservedClient) Takes() int { return 1 }
