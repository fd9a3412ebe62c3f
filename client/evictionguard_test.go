package client_test

import (
	"errors"
	"log/slog"
	"slices"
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

func TestQueuesSessionsAndLocksAreProtectedOrRefused(t *testing.T) {
	t.Parallel()
	const safe, ruled, refused = "safe", "ruled", "refused"
	const denied, noEviction = "ACL SETUSER default -prefix", "CONFIG SET maxmemory-policy noeviction"
	const cache = "PREFIX SETDB 0 POLICY allkeys-adaptive"
	for _, tc := range []struct {
		name          string
		redis, allow  bool
		setup         []string
		queue, others string
		advice        string
		warnings      int
	}{
		{name: "default", queue: safe, others: ruled},
		{name: "allkeys", setup: []string{"CONFIG SET maxmemory-policy allkeys-lru"}, queue: ruled, others: ruled},
		{name: "noeviction", setup: []string{noEviction}, queue: safe, others: safe},
		{name: "cache database", setup: []string{noEviction, cache}, queue: ruled, others: ruled},
		{name: "other cache database", setup: []string{noEviction, "PREFIX SETDB 1 POLICY allkeys-lru"}, queue: safe, others: safe},
		{name: "no permission", setup: []string{denied}, queue: safe, others: refused, advice: "maxmemory-policy noeviction", warnings: 1},
		{name: "no permission in a cache database", setup: []string{noEviction, cache, denied}, queue: refused, others: refused, advice: "client for database 1", warnings: 1},
		{name: "administrator's rule", setup: []string{"PREFIX SET s POLICY noeviction", denied}, queue: safe, others: safe},
		{name: "no permission to check", setup: []string{"ACL SETUSER default -info"}, queue: safe, others: safe, warnings: 1},
		{name: "eviction allowed", allow: true, setup: []string{cache, denied}, queue: safe, others: safe},
		{name: "Redis", redis: true, queue: safe, others: safe},
		{name: "Redis without a limit", redis: true, setup: []string{"CONFIG SET maxmemory-policy allkeys-lru"}, queue: safe, others: safe},
		{name: "Redis evicts", redis: true, setup: []string{"CONFIG SET maxmemory-policy allkeys-lru maxmemory 64mb"}, queue: refused, others: refused, advice: "noeviction", warnings: 1},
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
			options := []client.Option{log.option()}
			if tc.allow {
				options = append(options, client.WithEvictionAllowed())
			}
			c := w.dial(t, options...)
			for _, line := range tc.setup {
				runLine(t, c, line)
			}

			outcome := func(prefix string, err error) string {
				if errors.Is(err, client.ErrEvictable) && strings.Contains(err.Error(), tc.advice) {
					return refused
				}
				must(t, err)
				if !tc.redis && !slices.Contains(tc.setup, denied) && ruleOf(t, c, prefix) == "0 noeviction" {
					return ruled
				}
				return safe
			}
			q, s := client.NewQueue(c, "mail", client.Text(), client.QueuePolicy{}), baskets(c, client.SessionPolicy{})
			locks := client.NewLocks(c, "stock", client.LockPolicy{})
			for _, id := range []string{"ann", "bob"} {
				_, err := q.Put(timeout(t), "letter")
				equal(t, "the queue", outcome("mail:", err), tc.queue)
				_, err = s.Start(timeout(t), id, basket{})
				equal(t, "the sessions", outcome("session:", err), tc.others)
				_, err = locks.Acquire(timeout(t), id)
				equal(t, "the locks", outcome("stock:", err), tc.others)
			}
			equal(t, "warnings about the sessions", log.count("sessions=session"), tc.warnings)
		})
	}
}

func TestProtectionKeepsTheOptionsOfExistingRules(t *testing.T) {
	t.Parallel()
	c := cachetest.NewServer(t, cachetest.WithDirective("maxmemory", "4gb")).Client()
	runLine(t, c, "PREFIX SET session: TTL 7 LEVEL bounded 500 QUOTA 10%")
	runLine(t, c, "PREFIX SET ma QUOTA 1mb POLICY allkeys-lru")
	_, err := baskets(c, client.SessionPolicy{}).Start(timeout(t), "ann", basket{})
	must(t, err)
	_, err = client.NewQueue(c, "mail", client.Text(), client.QueuePolicy{}).Put(timeout(t), "letter")
	must(t, err)
	equal(t, "session:", ruleOf(t, c, "session:"), "7 bounded:500 10% noeviction")
	equal(t, "mail:", ruleOf(t, c, "mail:"), "0 1048576 noeviction")
	equal(t, "ma", ruleOf(t, c, "ma"), "0 1048576 allkeys-lru")
}

func TestProtectionRestoresALostRule(t *testing.T) {
	t.Parallel()
	srv := cachetest.NewServer(t, cachetest.WithDirective("maxmemory", "4gb"))
	ctx, c := timeout(t), srv.Client()
	s := baskets(c, client.SessionPolicy{})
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
