package limits

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// These tests need processes, because a server counts the whole Go heap towards maxmemory.

func TestProtectedJobsAndSessionsSurviveCacheTraffic(t *testing.T) {
	nodes := testcluster.Run(t, testcluster.Options{
		Nodes: 1, Mode: testcluster.Standalone, Args: []string{"--maxmemory", "32mb", "--maxmemory-policy", "allkeys-lru"},
	})
	checkProtection(t, nodes.Node(0).Addr(), 32, func() {})
}

func TestProtectedJobsAndSessionsSurviveCacheTrafficAndAFailover(t *testing.T) {
	suite.Long(t)
	nodes := testcluster.Run(t, testcluster.Options{
		Nodes: 3, Args: []string{"--partitions", suite.Partitions(t, "auto", "16"), "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru"},
	})
	var addrs []string
	for _, n := range nodes.Nodes() {
		addrs = append(addrs, n.ClusterAddr())
	}
	checkProtection(t, strings.Join(addrs, ","), 64, nodes.Node(0).Kill)
}

// checkProtection stores protected jobs and sessions, and uses them after two floods of cache traffic
// with an event between them. Each flood is as large as maxmemory.
func checkProtection(t *testing.T, addrs string, megabytes int, event func()) {
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Timeout)
	defer cancel()
	c, err := client.Dial(ctx, "redis://"+addrs)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	call := func(what string, want error, f func() error) {
		t.Helper()
		err := f()
		for ; client.IsDown(err) && ctx.Err() == nil; err = f() {
			time.Sleep(10 * time.Millisecond)
		}
		if !errors.Is(err, want) {
			t.Fatalf("%s: got %v, want %v", what, err, want)
		}
	}
	sessions := client.NewSessions(c, "session", client.Text(), client.SessionPolicy{Grace: time.Hour})
	queue := client.NewQueue(c, "mail", client.Text(), client.QueuePolicy{})
	tokens, jobs := make([]string, 50), map[string]bool{}
	for i := range tokens {
		id, delay := fmt.Sprint(i), time.Duration(i%2)*time.Millisecond
		call("Start", nil, func() (err error) { tokens[i], err = sessions.Start(ctx, id, "basket"); return err })
		call("Put", nil, func() error { _, err := queue.Put(ctx, "letter", client.JobID(id), client.Delay(delay)); return err })
		jobs[id] = true
	}

	page := make([]byte, 64<<10)
	flood := func(prefix string) {
		for i := range megabytes * 16 {
			call("Set", nil, func() error { return c.Set(ctx, fmt.Sprint(prefix, i), page, 0) })
		}
	}
	flood("before:")
	event()
	flood("after:")
	call("Get of the oldest page", client.ErrNotFound, func() error { _, err := c.Get(ctx, "before:0"); return err })

	for _, token := range tokens {
		var fresh string
		call("Rotate", nil, func() (err error) { fresh, err = sessions.Rotate(ctx, token); return err })
		call("End", nil, func() error { return sessions.End(ctx, token) })
		call("Get after End", client.ErrNotFound, func() error { _, err := sessions.Get(ctx, fresh); return err })
	}
	var mu sync.Mutex
	err = queue.Work(ctx, func(_ context.Context, j client.Job[string]) error {
		mu.Lock()
		defer mu.Unlock()
		if delete(jobs, j.ID); len(jobs) == 0 {
			cancel()
		}
		return nil
	})
	if err != nil || len(jobs) > 0 {
		t.Fatalf("%d jobs were lost; Work returned %v", len(jobs), err)
	}
}
