//go:build unix

package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redis/cache/v9"
	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/cachedserver/cached/client"
)

const (
	keys      = 1000
	batchKeys = 50
	workers   = 8 // the default of QueuePolicy
)

// workload is one kind of call. prepare returns the SDK's version and the peer's.
type workload struct {
	name, peer string
	hasValue   bool
	prepare    func(*clients) (ours, theirs call, err error)
}

var workloads = []workload{
	{"Hit", "go-redis/cache", true, hit},
	{"Miss", "go-redis/cache", true, miss},
	{"Near hit", "rueidis", true, nearHit},
	{"Batch of 50 hits", "go-redis MGET", true, batch},
	{"Session", "go-redis GET", true, session},
	{"Lock", "redislock", false, lock},
	{"Job", "go-redis streams", true, job},
}

// clients have their default options, and two empty servers.
type clients struct {
	ctx     context.Context
	url     string // of the SDK's server
	sdk     *client.Client
	goRedis *goredis.Client
	rueidis rueidis.Client
	value   string
	ids     []string
}

func connect(ctx context.Context, cached, redis, value string) (c *clients, err error) {
	c = &clients{ctx: ctx, url: "redis://" + cached, goRedis: goredis.NewClient(&goredis.Options{Addr: redis}), value: value}
	for i := range keys {
		c.ids = append(c.ids, strconv.Itoa(i))
	}
	if c.rueidis, err = rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{redis}}); err != nil {
		return nil, err
	}
	if c.sdk, err = client.Dial(ctx, c.url); err != nil {
		return nil, err
	}
	_, err = c.sdk.Do(ctx, "FLUSHALL")
	return c, cmp.Or(err, c.goRedis.FlushAll(ctx).Err())
}

func (c *clients) close() {
	c.sdk.Close()
	c.goRedis.Close()
	c.rueidis.Close()
}

func (c *clients) load(context.Context) (client.Loaded[string], error) {
	return client.Loaded[string]{Value: c.value}, nil
}

// readThrough returns the calls that read a value, and load it after a miss.
func (c *clients) readThrough(id func(n int) string, ttl time.Duration) (ours, theirs call) {
	k, peer := client.NewCache(c.sdk, "page", client.Text(), client.Policy{TTL: ttl}), cache.New(&cache.Options{Redis: c.goRedis})
	load := func(*cache.Item) (any, error) { return c.value, nil }
	ours = func(n int) error {
		_, _, err := k.GetOrLoad(c.ctx, id(n), c.load)
		return err
	}
	theirs = func(n int) error {
		var v string
		return peer.Once(&cache.Item{Ctx: c.ctx, Key: "page:" + id(n), Value: &v, TTL: ttl, Do: load})
	}
	return ours, theirs
}

func (c *clients) id(n int) string { return c.ids[n%keys] }

// fill makes each call once for every key.
func fill(calls ...call) (err error) {
	for n := range keys {
		for _, f := range calls {
			err = cmp.Or(err, f(n))
		}
	}
	return err
}

func hit(c *clients) (ours, theirs call, err error) {
	ours, theirs = c.readThrough(c.id, time.Hour)
	return ours, theirs, fill(ours, theirs)
}

func miss(c *clients) (ours, theirs call, err error) {
	ours, theirs = c.readThrough(strconv.Itoa, time.Second)
	return ours, theirs, nil
}

func nearHit(c *clients) (ours, theirs call, err error) {
	if _, _, err := hit(c); err != nil {
		return nil, nil, err
	}
	c.sdk.Close()
	if c.sdk, err = client.Dial(c.ctx, c.url, client.WithNearCache(128<<20, time.Hour)); err != nil {
		return nil, nil, err
	}

	k := client.NewCache(c.sdk, "page", client.Text(), client.Policy{TTL: time.Hour, Near: true})
	ours = func(n int) error {
		_, _, err := k.GetOrLoad(c.ctx, c.id(n), c.load)
		return err
	}
	theirs = func(n int) error {
		_, err := c.rueidis.DoCache(c.ctx, c.rueidis.B().Get().Key("page:"+c.id(n)).Cache(), time.Hour).ToString()
		return err
	}
	return ours, theirs, fill(ours, theirs)
}

func batch(c *clients) (ours, theirs call, err error) {
	k := client.NewCache(c.sdk, "page", client.Text(), client.Policy{TTL: time.Hour})
	ids := func(n int) []string { return c.ids[n%(keys-batchKeys):][:batchKeys] }
	ours = func(n int) error {
		_, err := k.GetOrLoadMany(c.ctx, ids(n), func(context.Context, []string) (map[string]client.Loaded[string], error) {
			return nil, errors.New("a key is missing")
		})
		return err
	}
	theirs = func(n int) error {
		names := make([]string, batchKeys)
		for i, id := range ids(n) {
			names[i] = "page:" + id
		}
		return c.goRedis.MGet(c.ctx, names...).Err()
	}
	_, _, err = hit(c)
	return ours, theirs, err
}

// session reads a session. The session stores for go-redis send one GET for that.
func session(c *clients) (ours, theirs call, err error) {
	store, tokens, names := client.NewSessions(c.sdk, "session", client.Text(), client.SessionPolicy{}), make([]string, keys), make([]string, keys)
	err = fill(func(n int) (err error) {
		names[n] = rand.Text()
		tokens[n], err = store.Start(c.ctx, c.id(n), c.value)
		return cmp.Or(err, c.goRedis.Set(c.ctx, "session:"+names[n], c.value, time.Hour).Err())
	})
	ours = func(n int) error {
		_, err := store.Get(c.ctx, tokens[n%keys])
		return err
	}
	return ours, func(n int) error { return c.goRedis.Get(c.ctx, "session:"+names[n%keys]).Err() }, err
}

// lock acquires and releases a lock that nobody else wants.
func lock(c *clients) (ours, theirs call, err error) {
	locks, peer := client.NewLocks(c.sdk, "lock", client.LockPolicy{}), redislock.New(c.goRedis)
	ours = func(n int) error {
		l, err := locks.Acquire(c.ctx, strconv.Itoa(n))
		if err != nil {
			return err
		}
		return l.Release(c.ctx)
	}
	theirs = func(n int) error {
		l, err := peer.Obtain(c.ctx, "lock:"+strconv.Itoa(n), 15*time.Second, nil)
		if err != nil {
			return err
		}
		return l.Release(c.ctx)
	}
	return ours, theirs, nil
}

// job adds a job, and waits until a worker has handled one. The peer's workers read, acknowledge and delete stream entries.
func job(c *clients) (ours, theirs call, err error) {
	handled := [2]chan error{make(chan error, keys), make(chan error, keys)}
	q := client.NewQueue(c.sdk, "jobs", client.Text(), client.QueuePolicy{})
	go func() {
		handled[0] <- q.Work(c.ctx, func(context.Context, client.Job[string]) error { handled[0] <- nil; return nil })
	}()
	ours = func(int) error {
		if _, err := q.Put(c.ctx, c.value); err != nil {
			return err
		}
		return <-handled[0]
	}

	err = c.goRedis.XGroupCreateMkStream(c.ctx, "jobs", "workers", "0").Err()
	for i := range workers {
		go func() { handled[1] <- c.consume(fmt.Sprint("worker", i), handled[1]) }()
	}
	theirs = func(int) error {
		if err := c.goRedis.XAdd(c.ctx, &goredis.XAddArgs{Stream: "jobs", Values: []string{"job", c.value}}).Err(); err != nil {
			return err
		}
		return <-handled[1]
	}
	return ours, theirs, err
}

func (c *clients) consume(name string, handled chan<- error) error {
	for {
		read, err := c.goRedis.XReadGroup(c.ctx, &goredis.XReadGroupArgs{Group: "workers", Consumer: name, Streams: []string{"jobs", ">"}, Count: 1}).Result()
		if err != nil {
			return err
		}
		handled <- nil
		id, finish := read[0].Messages[0].ID, c.goRedis.Pipeline()
		finish.XAck(c.ctx, "jobs", "workers", id)
		finish.XDel(c.ctx, "jobs", id)
		if _, err := finish.Exec(c.ctx); err != nil {
			return err
		}
	}
}
