package operations

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// counters is a set of keys that are only incremented together. A read must find them equal, and
// no older than any value that a client had received before the read began.
type counters struct {
	keys     []string
	sent     atomic.Int64 // increments
	received atomic.Int64 // the highest value in any reply
}

func newCounters(prefix string, count int) *counters {
	s := &counters{}
	for i := range count {
		s.keys = append(s.keys, fmt.Sprint(prefix, i))
	}
	return s
}

// increment is slow enough for followers to serve the reads in between.
func (s *counters) increment(c *peer.Client) (bool, error) {
	const script = "local n; for _, key in ipairs(KEYS) do n = redis.call('INCR', key) end; return n"
	command := []string{"INCR", s.keys[0]}
	if len(s.keys) > 1 {
		command = slices.Concat([]string{"EVAL", script, strconv.Itoa(len(s.keys))}, s.keys)
	}
	s.sent.Add(1)
	n, err := c.Int(command...)
	if err != nil {
		return false, fmt.Errorf("%s: %w", command[0], err)
	}
	s.observe(n)
	time.Sleep(100 * time.Millisecond)
	return true, nil
}

func (s *counters) observe(n int64) {
	for old := s.received.Load(); n > old && !s.received.CompareAndSwap(old, n); {
		old = s.received.Load()
	}
}

// read sends a pipeline of GET or MGET, because a follower asks for a lease only if reads outnumber writes.
func (s *counters) read(c *peer.Client) (bool, error) {
	const depth = 8
	name := "GET"
	if len(s.keys) > 1 {
		name = "MGET"
	}
	oldest := s.received.Load()
	for range depth {
		c.Queue(append([]string{name}, s.keys...)...)
	}
	if err := c.Flush(); err != nil {
		return false, err
	}
	for range depth {
		reply, err := c.Read()
		if err != nil {
			return false, fmt.Errorf("%s: %w", name, err)
		}
		values, ok := reply.([]any)
		if !ok {
			values = []any{reply}
		}
		if len(values) != len(s.keys) || slices.ContainsFunc(values, func(v any) bool { return v != values[0] }) {
			return false, fmt.Errorf("%s returned %v, want %d equal values", name, values, len(s.keys))
		}
		text, _ := values[0].(string)
		n, _ := strconv.ParseInt(text, 10, 64) // 0 if the keys are missing
		if newest := s.sent.Load(); n < oldest || n > newest {
			return false, fmt.Errorf("%s returned %v, want %d to %d", name, values, oldest, newest)
		}
		s.observe(n)
	}
	return true, nil
}

const (
	sessionPrefix = "session:"
	sessionCount  = 500
)

func session(i int) (key, value string) {
	return fmt.Sprint(sessionPrefix, i), fmt.Sprint(i, strings.Repeat("s", 1000))
}

// storeSessions writes keys that no client uses, so that a full cache would evict them early if they were not protected.
func storeSessions(t *testing.T, n *testcluster.Node) {
	t.Helper()
	c := n.Client(t)
	for i := range sessionCount {
		key, value := session(i)
		must(t, c, "SET", key, value, "EX", "86400")
	}
}

// checkSessions reads all sessions through every node.
func checkSessions(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	command, want := []string{"MGET"}, []any{}
	for i := range sessionCount {
		key, value := session(i)
		command, want = append(command, key), append(want, value)
	}
	for _, n := range c.Nodes() {
		reply, err := n.Do(command...)
		noError(t, err)
		got, _ := reply.([]any)
		for i := range want {
			if i >= len(got) || got[i] != want[i] {
				t.Fatalf("%s is missing or wrong on %s", command[1+i], n.ID)
			}
		}
	}
}
