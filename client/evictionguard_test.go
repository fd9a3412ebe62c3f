package client_test

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
)

// warnings collects a client's log.
type warnings struct {
	mu   sync.Mutex
	text strings.Builder
}

func (w *warnings) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(b)
}

func (w *warnings) count(text string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Count(w.text.String(), text)
}

func (w *warnings) option() client.Option {
	return client.WithLogger(slog.New(slog.NewTextHandler(w, nil)))
}

// runLine runs a command whose arguments are separated by spaces.
func runLine(t *testing.T, c *client.Client, line string) client.Value {
	t.Helper()
	v, err := c.Do(timeout(t), strings.Fields(line))
	must(t, err)
	return v
}

// ruleOf returns the options of a prefix rule as text, or "" if there is no such rule.
func ruleOf(t *testing.T, c *client.Client, prefix string) (text string) {
	t.Helper()
	rules, err := runLine(t, c, "PREFIX LIST").Array()
	must(t, err)
	for _, rule := range rules {
		fields, err := rule.Map()
		must(t, err)
		if name, _ := fields["prefix"].Text(); name != prefix {
			continue
		}
		for _, option := range []string{"ttl", "level", "quota", "policy"} {
			value, _ := fields[option].Text()
			text += " " + value
		}
	}
	return strings.Join(strings.Fields(text), " ")
}

func TestEvictableQueuesAndSessionsAreReportedOnce(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name            string
		redis, protect  bool
		setup           []string
		queue, sessions int
	}{
		{name: "default", queue: 1, sessions: 1},
		{name: "Protect", protect: true},
		{name: "noeviction", setup: []string{"CONFIG SET maxmemory-policy noeviction"}},
		{name: "volatile policy", setup: []string{"CONFIG SET maxmemory-policy volatile-lru"}, sessions: 1},
		{name: "rule", setup: []string{"PREFIX SET ma POLICY noeviction"}, sessions: 1},
		{name: "hidden rule", setup: []string{"PREFIX SET ma POLICY noeviction", "PREFIX SET mail:{mail}:l TTL 5"}, queue: 1, sessions: 1},
		{name: "cache database", setup: []string{"CONFIG SET maxmemory-policy noeviction", "PREFIX SETDB 0 POLICY allkeys-lru"}, queue: 1, sessions: 1},
		{name: "other cache database", setup: []string{"CONFIG SET maxmemory-policy noeviction", "PREFIX SETDB 1 POLICY allkeys-lru"}},
		{name: "no permission", protect: true, setup: []string{"ACL SETUSER default -prefix"}, queue: 1, sessions: 1},
		{name: "no permission to check", setup: []string{"ACL SETUSER default -@dangerous"}, queue: 1, sessions: 1},
		{name: "Redis", redis: true, protect: true},
		{name: "Redis without a limit", redis: true, setup: []string{"CONFIG SET maxmemory-policy allkeys-lru"}},
		{name: "Redis evicts", redis: true, protect: true, setup: []string{"CONFIG SET maxmemory-policy allkeys-lru maxmemory 64mb"}, queue: 1, sessions: 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			var w world
			if tc.redis {
				w.url = "redis://" + redisServer(t)
			} else {
				w.srv = cachetest.NewServer(t, cachetest.WithDirective("maxmemory", "4gb"))
			}
			var log warnings
			c := w.dial(t, log.option())
			for _, line := range tc.setup {
				runLine(t, c, line)
			}
			q := client.NewQueue(c, "mail", client.Text(), client.QueuePolicy{Protect: tc.protect})
			s := baskets(c, client.SessionPolicy{Protect: tc.protect})
			for range 3 {
				_, err := q.Put(timeout(t), "letter")
				must(t, err)
				_, err = s.Start(timeout(t), "ann", basket{})
				must(t, err)
			}
			equal(t, "warnings about the queue", log.count("queue=mail"), tc.queue)
			equal(t, "warnings about the sessions", log.count("sessions=session"), tc.sessions)
		})
	}
}

func TestProtectKeepsTheOptionsOfExistingRules(t *testing.T) {
	t.Parallel()
	c := cachetest.NewServer(t).Client()
	runLine(t, c, "PREFIX SET session: TTL 7 LEVEL bounded 500 QUOTA 10%")
	runLine(t, c, "PREFIX SET ma QUOTA 1mb POLICY allkeys-lru")
	_, err := baskets(c, client.SessionPolicy{Protect: true}).Start(timeout(t), "ann", basket{})
	must(t, err)
	_, err = client.NewQueue(c, "mail", client.Text(), client.QueuePolicy{Protect: true}).Put(timeout(t), "letter")
	must(t, err)
	equal(t, "session:", ruleOf(t, c, "session:"), "7 bounded:500 10% noeviction")
	equal(t, "mail:", ruleOf(t, c, "mail:"), "0 1048576 noeviction")
	equal(t, "ma", ruleOf(t, c, "ma"), "0 1048576 allkeys-lru")
}

func TestProtectRestoresALostRule(t *testing.T) {
	t.Parallel()
	srv := cachetest.NewServer(t)
	ctx, c := timeout(t), srv.Client()
	s := baskets(c, client.SessionPolicy{Protect: true})
	token, err := s.Start(ctx, "ann", basket{})
	must(t, err)
	runLine(t, c, "PREFIX DEL session:")
	srv.Advance(11 * time.Second)
	_, err = s.Get(ctx, token)
	must(t, err)
	for ruleOf(t, c, "session:") == "" {
		must(t, ctx.Err())
		time.Sleep(time.Millisecond)
	}
}
