package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
)

// drain runs a worker until it has handled n jobs.
func drain(t *testing.T, q *client.Queue[string], n int64) {
	t.Helper()
	var handled atomic.Int64
	all := make(chan struct{})
	work(t, q, all, func(context.Context, client.Job[string]) error {
		if handled.Add(1) == n {
			close(all)
		}
		return nil
	})
	equal(t, "jobs handled", handled.Load(), n)
}

// watchedConn passes each write through a function, which may replace it.
type watchedConn struct {
	net.Conn
	watch func([]byte) []byte
}

func (c watchedConn) Write(b []byte) (int, error) {
	_, err := c.Conn.Write(c.watch(b))
	return len(b), err
}

func withWatcher(watch func([]byte) []byte) client.Option {
	return client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return watchedConn{conn, watch}, err
	})
}

func TestWorkDoesNotBlockWhileDelayedJobsAreDue(t *testing.T) {
	t.Parallel()
	servers(t, func(t *testing.T, w world) {
		const jobs = 450
		ctx, c := timeout(t), w.dial(t)
		for i := range jobs {
			_, err := c.Do(ctx, "ZADD", "{mail}:later", 1, fmt.Sprintf("0:1:3:%03d", i))
			must(t, err)
		}
		watched := w.dial(t, withWatcher(func(b []byte) []byte {
			if bytes.Contains(b, []byte("BLOCK")) {
				v, err := c.Do(ctx, "ZCARD", "{mail}:later")
				if due, _ := v.Int(); err != nil || due > 0 {
					t.Errorf("the worker blocks while %d jobs are due (%v)", due, err)
				}
			}
			return b
		}))
		drain(t, client.NewQueue(watched, "{mail}", client.Text(), client.QueuePolicy{}), jobs)
	})
}

func TestAbandonedJobsAreTakenOverWithoutPauses(t *testing.T) {
	t.Parallel()
	srv := cachetest.NewServer(t)
	ctx, c := timeout(t), srv.Client()
	q := client.NewQueue(c, "{mail}", client.Text(), client.QueuePolicy{Workers: 1, LockTTL: time.Hour})
	for range 5 {
		_, err := q.Put(ctx, "letter")
		must(t, err)
	}
	_, err := c.Do(ctx, "XGROUP", "CREATE", "{mail}:jobs", "workers", "0")
	must(t, err)
	_, err = c.Do(ctx, "XREADGROUP", "GROUP", "workers", "dead", "STREAMS", "{mail}:jobs", ">")
	must(t, err)
	srv.Advance(2 * time.Hour)
	drain(t, q, 5)
}

// After an outage longer than LockTTL, a worker's own running jobs look abandoned.
func TestAWorkerDoesNotTakeOverItsOwnRunningJob(t *testing.T) {
	t.Parallel()
	srv := cachetest.NewServer(t)
	var handled, scripts atomic.Int32
	polled := make(chan struct{})
	c := srv.Client(withWatcher(func(b []byte) []byte {
		// Only the script that takes over jobs has the arguments LockTTL and the number of free workers.
		if handled.Load() > 0 && bytes.Contains(b, []byte("\r\n300\r\n$1\r\n")) {
			if srv.Advance(time.Second); scripts.Add(1) == 2 {
				close(polled)
			}
		}
		return b
	}))
	q := client.NewQueue(c, "mail", client.Text(), client.QueuePolicy{Workers: 2, LockTTL: 300 * time.Millisecond})
	_, err := q.Put(timeout(t), "letter")
	must(t, err)
	work(t, q, polled, func(context.Context, client.Job[string]) error {
		if handled.Add(1) == 1 {
			<-polled
		}
		return nil
	})
	equal(t, "runs of the job", handled.Load(), 1)
}

func TestJobIDDoesNotDeduplicate(t *testing.T) {
	t.Parallel()
	servers(t, func(t *testing.T, w world) {
		q := client.NewQueue(w.dial(t), "mail", client.Text(), client.QueuePolicy{})
		for i := range 40 { // many in the same millisecond
			_, err := q.Put(timeout(t), "letter", client.JobID("1"), client.Delay(time.Duration(i%2)*time.Millisecond))
			must(t, err)
		}
		s, err := q.Stats(timeout(t))
		must(t, err)
		equal(t, "jobs", s.Waiting+s.Delayed, 40)
		drain(t, q, 40)
	})
}

func TestWorkOutlastsTemporaryErrors(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"BUSY running a script", "LOADING the dataset", "TRYAGAIN later", "CLUSTERDOWN no leader", "MASTERDOWN no link", "READONLY replica",
		"OOM no memory", "MISCONF disk full", "NOREPLICAS too few", "ERR max number of clients reached",
	} {
		t.Run(text, func(t *testing.T) {
			t.Parallel()
			srv := cachetest.NewServer(t)
			script := fmt.Sprintf("return redis.error_reply(%q)", text)
			refusal := fmt.Appendf(nil, "*3\r\n$4\r\nEVAL\r\n$%d\r\n%s\r\n$1\r\n0\r\n", len(script), script)
			refusals := map[string]*atomic.Int32{"XREADGROUP": {}, "MKSTREAM": {}, "EVALSHA": {}}
			refusals["XREADGROUP"].Store(1)
			refusals["MKSTREAM"].Store(1)
			c := srv.Client(client.WithRetry(client.RetryPolicy{Attempts: 1}), withWatcher(func(b []byte) []byte {
				for word, left := range refusals {
					if bytes.Contains(b, []byte(word)) && left.CompareAndSwap(1, 0) {
						return refusal
					}
				}
				return b
			}))
			q := client.NewQueue(c, "mail", client.Text(), client.QueuePolicy{Workers: 1, LockTTL: time.Hour})
			_, err := q.Put(timeout(t), "letter")
			must(t, err)
			ctx, stop := context.WithCancel(timeout(t))
			defer stop()
			must(t, q.Work(ctx, func(context.Context, client.Job[string]) error {
				refusals["EVALSHA"].Store(1) // the acknowledgement
				stop()
				return nil
			}))
			s, err := q.Stats(timeout(t))
			must(t, err)
			equal(t, "stats", s, client.QueueStats{})
		})
	}
}

func TestTheFirstWorkerDrainsAQueueThatIsOutOfMemory(t *testing.T) {
	t.Parallel()
	servers(t, func(t *testing.T, w world) {
		c := w.dial(t)
		q := client.NewQueue(c, "mail", client.Text(), client.QueuePolicy{})
		for i := range 20 {
			_, err := q.Put(timeout(t), strings.Repeat("x", 1000), client.Delay(time.Duration(i%2)*time.Millisecond))
			must(t, err)
		}
		if w.srv != nil {
			runLine(t, c, "PREFIX SET mail: POLICY noeviction QUOTA 1k")
		} else {
			runLine(t, c, "CONFIG SET maxmemory 1")
		}
		var answer *client.ServerError
		if _, err := q.Put(timeout(t), "letter"); !errors.As(err, &answer) || answer.Code != "OOM" {
			t.Fatalf("Put: got %v, want OOM", err)
		}
		drain(t, q, 20)
	})
}
