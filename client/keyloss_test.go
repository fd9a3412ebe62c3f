package client_test

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
)

// oldSessions writes the store "session" in the format of release 0.6.0.
type oldSessions struct {
	t *testing.T
	c *client.Client
}

var base64URL = base64.RawURLEncoding

func (oldSessions) keys(token string) []string {
	b, _ := base64URL.DecodeString(token)
	sum, tag := sha256.Sum256(b), "session:{"+base64URL.EncodeToString(b[:9])+"}:"
	return []string{tag + base64URL.EncodeToString(sum[:]), tag + "ended"}
}

func (oldSessions) token(user string) string {
	sum := sha256.Sum256([]byte("session\x00" + user))
	return base64URL.EncodeToString(append(sum[:9], make([]byte, 24)...))
}

func (o oldSessions) write(user, command string) string {
	token := o.token(user)
	_, err := o.c.Script(`local t = redis.call('TIME')
local now = string.format('%.0f', math.max(t[1] * 1000000 + t[2], (tonumber(redis.call('GET', KEYS[2])) or 0) + 1))
return `+command).Run(timeout(o.t), o.keys(token), fmt.Sprintf("%d:%s{}", len(user), user))
	must(o.t, err)
	return token
}

func (o oldSessions) start(user string) string {
	return o.write(user, `redis.call('SET', KEYS[1], now .. ':' .. ARGV[1], 'EX', 86400)`)
}

func (o oldSessions) endAll(user string) {
	o.write(user, `redis.call('SET', KEYS[2], now, 'EX', 86400)`)
}

func signIn(t *testing.T, s *client.Sessions[basket], user string) string {
	t.Helper()
	token, err := s.Start(timeout(t), user, basket{})
	must(t, err)
	return token
}

// staysRevoked checks the tokens before and after the user's next sign-in, which recreates a lost stamp.
func staysRevoked(t *testing.T, s *client.Sessions[basket], tokens ...string) {
	t.Helper()
	for range 2 {
		for _, token := range tokens {
			_, err := s.Get(timeout(t), token)
			gone(t, "a revoked session", err)
		}
		_, err := s.Get(timeout(t), signIn(t, s, "ann"))
		must(t, err)
	}
}

// keyLosses has a case for each type. A case prepares its keys, calls lose, and checks the results.
var keyLosses = map[string]func(t *testing.T, c *client.Client, lose func()){
	"EndAll": func(t *testing.T, c *client.Client, lose func()) {
		s := baskets(c, client.SessionPolicy{Grace: time.Hour})
		token := signIn(t, s, "ann")
		must(t, s.Update(timeout(t), token, func(*basket) error { return nil }))
		fresh, err := s.Rotate(timeout(t), token)
		must(t, err)
		must(t, s.EndAll(timeout(t), "ann"))
		lose()
		staysRevoked(t, s, token, fresh)
	},
	"EndAll by 0.6.0": func(t *testing.T, c *client.Client, lose func()) {
		s := baskets(c, client.SessionPolicy{})
		token := signIn(t, s, "ann")
		oldSessions{t, c}.endAll("ann")
		lose()
		staysRevoked(t, s, token)
	},
	"End after Rotate": func(t *testing.T, c *client.Client, lose func()) {
		s := baskets(c, client.SessionPolicy{Grace: time.Hour})
		token := signIn(t, s, "ann")
		fresh, err := s.Rotate(timeout(t), token)
		must(t, err)
		lose()
		key := oldSessions{}.keys(token)[0]
		left, err := c.MGet(timeout(t), key, key+":salt")
		must(t, err)
		if len(left) == 0 { // the old token is unknown, as it is after Grace
			token = fresh
		}
		must(t, s.End(timeout(t), token))
		staysRevoked(t, s, token, fresh)
	},
	"Cache": func(t *testing.T, c *client.Client, lose func()) {
		k := texts(c, client.Policy{TTL: time.Hour})
		must(t, k.Put(timeout(t), "1", "old", "tag"))
		must(t, k.InvalidateTags(timeout(t), "tag"))
		lose()
		must(t, k.Put(timeout(t), "2", "other", "tag"))
		v, meta, err := k.GetOrLoad(timeout(t), "1", value("new", new(atomic.Int64)))
		got(t, v, meta, err, "new", client.FromLoad)
	},
	"Cache during a load": func(t *testing.T, c *client.Client, lose func()) {
		k, tags := texts(c, client.Policy{TTL: time.Hour}), []string{"tag"}
		_, _, err := k.GetOrLoad(timeout(t), "1", func(ctx context.Context) (client.Loaded[string], error) {
			err := k.InvalidateTags(ctx, tags...)
			lose()
			return client.Loaded[string]{Value: "old", Tags: tags}, err
		})
		must(t, err)
		_, err = k.Get(timeout(t), "1")
		gone(t, "a value that was invalidated during its load", err)
	},
	"Queue": func(t *testing.T, c *client.Client, lose func()) {
		q := client.NewQueue(c, "mail", client.Text(), client.QueuePolicy{Workers: 1})
		put := func(v string, options ...client.PutOption) {
			_, err := q.Put(timeout(t), v, options...)
			must(t, err)
		}
		put("delayed", client.Delay(time.Hour))
		put("dead")
		put("running")
		ctx, stop := context.WithCancel(timeout(t))
		defer stop()
		var handled []string
		must(t, q.Work(ctx, func(_ context.Context, j client.Job[string]) error {
			switch handled = append(handled, j.Value); j.Value {
			case "dead":
				return client.ErrNoRetry
			case "running":
				lose()
				time.Sleep(2 * time.Millisecond) // a new stream takes its first ID from the clock
				put("later")
			default:
				stop()
			}
			return nil
		}))
		equal(t, "jobs", fmt.Sprint(handled), "[dead running later]")
	},
	"rate limit": func(t *testing.T, c *client.Client, lose func()) {
		_, err := c.Allow(timeout(t), "uses", 2, time.Hour)
		must(t, err)
		lose()
		_, err = c.Get(timeout(t), "uses")
		want := client.Quota{Allowed: true}
		if errors.Is(err, client.ErrNotFound) { // a new window starts
			want.Remaining = 1
		}
		q, err := c.AllowQuota(timeout(t), "uses", 2, time.Hour)
		if err != nil || !q.Allowed || q.Remaining != want.Remaining || q.ResetAfter <= 0 || (q.RetryAfter == 0) != (q.Remaining > 0) {
			t.Fatalf("got %+v, %v; want %d remaining", q, err, want.Remaining)
		}
	},
	"Locks": func(t *testing.T, c *client.Client, lose func()) {
		locks := client.NewLocks(c, "job", client.LockPolicy{TTL: time.Hour})
		first, err := locks.Acquire(timeout(t), "1")
		must(t, err)
		lose()
		_, missing := c.Get(timeout(t), "job:{lock:1}")
		equal(t, "Release reports the loss", errors.Is(first.Release(timeout(t)), client.ErrLockLost), missing != nil)
		second, err := locks.Acquire(timeout(t), "1")
		must(t, err)
		equal(t, "the token rises", second.Token() > first.Token(), true)
		must(t, second.Release(timeout(t)))
	},
}

func TestEveryTypeSurvivesTheLossOfAnySubsetOfItsKeys(t *testing.T) {
	t.Parallel()
	worlds(t, func(t *testing.T, w world) {
		c := w.dial(t, client.WithTimeouts(time.Minute, time.Minute))
		for name, test := range keyLosses {
			for subset, keyCount := 0, 0; subset < 1<<keyCount; subset++ {
				t.Run(fmt.Sprintf("%s/%b", name, subset), func(t *testing.T) {
					_, err := c.Do(timeout(t), "FLUSHALL")
					must(t, err)
					test(t, c, func() {
						var keys []string
						for key, err := range c.Scan(timeout(t), "*") {
							must(t, err)
							keys = append(keys, key)
						}
						// Names are random, so sort by the role of a key, which its length and value show.
						role := func(key string) string {
							v, _ := c.Get(timeout(t), key)
							return fmt.Sprint(len(key), strings.HasPrefix(string(v), ">"), key)
						}
						slices.SortFunc(keys, func(a, b string) int { return strings.Compare(role(a), role(b)) })
						keyCount = len(keys)
						for i, key := range keys {
							if subset>>i&1 == 1 {
								t.Log("lost", key)
								_, err := c.Del(timeout(t), key)
								must(t, err)
							}
						}
					})
				})
			}
		}
	})
}

func TestADelayedWriteOfAnEvictedTagDoesNotUndoAnInvalidation(t *testing.T) {
	t.Parallel()
	c := world{url: "redis://" + redisServer(t)}.dial(t, client.WithHook(afterReply{}))
	k := texts(c, client.Policy{TTL: time.Hour})
	must(t, k.InvalidateTags(timeout(t), "tag")) // starts the clock and loads the scripts
	for name, write := range map[string]func(context.Context) error{
		"Put":            func(ctx context.Context) error { return k.Put(ctx, "2", "other", "tag") },
		"InvalidateTags": func(ctx context.Context) error { return k.InvalidateTags(ctx, "tag") },
	} {
		// The first reply of each write is the tags' clock.
		must(t, write(context.WithValue(timeout(t), afterReply{}, sync.OnceFunc(func() {
			must(t, k.Put(timeout(t), "1", "old", "tag"))
			must(t, k.InvalidateTags(timeout(t), "tag"))
			_, err := c.Del(timeout(t), "cached:tag:tag")
			must(t, err)
		}))))
		_, err := k.Get(timeout(t), "1")
		gone(t, "an invalidated value after "+name, err)
	}
}

// afterReply is a hook that calls the function in a command's context after the command's reply.
type afterReply struct{}

func (afterReply) Command(ctx context.Context, _ string, _ int, next func(context.Context) error) error {
	err := next(ctx)
	if after, ok := ctx.Value(afterReply{}).(func()); ok {
		after()
	}
	return err
}

func TestFencingTokensRiseAcrossARestartWithoutData(t *testing.T) {
	t.Parallel()
	var last int64
	for range 3 {
		srv := cachetest.NewServer(t)
		lock, err := client.NewLocks(srv.Client(), "job", client.LockPolicy{}).Acquire(timeout(t), "1")
		must(t, err)
		equal(t, "the token rises", lock.Token() > last, true)
		last = lock.Token()
		srv.Close()
	}
}

func TestStoredSessionOfAnOlderReleaseIsValidUntilEndAll(t *testing.T) {
	t.Parallel()
	c := cachetest.NewServer(t).Client()
	s, token := baskets(c, client.SessionPolicy{}), oldSessions{t, c}.start("ann")
	_, err := s.Get(timeout(t), token)
	must(t, err)

	must(t, s.EndAll(timeout(t), "ann"))
	staysRevoked(t, s, token)
}

func TestEndAllRevokesOnlyItsUserAndSendsNoScan(t *testing.T) {
	t.Parallel()
	c := cachetest.NewServer(t).Client()
	s := baskets(c, client.SessionPolicy{})
	revoked, kept := signIn(t, s, "ann"), signIn(t, s, "bystander")

	must(t, s.EndAll(timeout(t), "ann"))
	staysRevoked(t, s, revoked)
	_, err := s.Get(timeout(t), kept)
	must(t, err)

	reply, err := c.Do(timeout(t), "INFO", "commandstats")
	must(t, err)
	stats, err := reply.Text()
	must(t, err)
	if !strings.Contains(stats, "cmdstat_eval") || strings.Contains(stats, "cmdstat_scan") {
		t.Errorf("want scripts and no SCAN in:\n%s", stats)
	}
}
