package sdk

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// trial is one run of a case. Its keys have no hash tag, so they are in different slots.
type trial struct {
	*testing.T
	ctx     context.Context
	c       *client.Client
	prefix  string
	a, b    string
	results []string
}

func runCases(t *testing.T, c *client.Client, stage string) {
	for _, tc := range cases {
		t.Run(stage+"/"+tc.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), testcluster.Timeout)
			defer cancel()
			prefix := stage + ":" + tc.name + ":"
			r := &trial{T: t, ctx: ctx, c: c, prefix: prefix, a: prefix + "from", b: prefix + "to"}
			tc.run(r)
			if got := strings.Join(r.results, " "); got != tc.want {
				t.Errorf("got  %s\nwant %s", got, tc.want)
			}
		})
	}
}

func (r *trial) ok(err error) {
	r.Helper()
	must(r.T, err)
}

// note records the result of a call.
func (r *trial) note(v any, err error) {
	r.Helper()
	if b, ok := v.([]byte); ok {
		v = string(b)
	}
	if errors.Is(err, client.ErrNotFound) {
		v, err = "absent", nil
	}
	r.ok(err)
	r.results = append(r.results, fmt.Sprint(v))
}

func (r *trial) do(args ...any) {
	r.Helper()
	r.note(r.c.Do(r.ctx, args...))
}

func (r *trial) fill(ttl time.Duration) (keys []string) {
	values := map[string][]byte{}
	for i := range 50 {
		keys = append(keys, fmt.Sprint(r.prefix, i))
		values[keys[i]] = []byte("v")
	}
	r.ok(r.c.MSet(r.ctx, values, ttl))
	return keys
}

func load(value string, tags ...string) client.Loader[string] {
	return func(context.Context) (client.Loaded[string], error) {
		return client.Loaded[string]{Value: value, Tags: tags}, nil
	}
}

var cases = []struct {
	name, want string
	run        func(*trial)
}{
	{"strings", "true 3 false true absent true false", func(r *trial) {
		r.ok(r.c.Set(r.ctx, r.a, []byte("1"), time.Hour, client.NX()))
		r.note(r.c.Set(r.ctx, r.b, nil, 0, client.XX()) == client.ErrNotStored, nil)
		r.ok(r.c.Set(client.Idempotent(r.ctx), r.a, []byte("3"), 0, client.IfEqual([]byte("1")), client.KeepTTL()))
		r.note(r.c.Get(r.ctx, r.a))
		r.note(r.c.DelIfEqual(r.ctx, r.a, []byte("1")))
		r.note(r.c.DelIfEqual(r.ctx, r.a, []byte("3")))
		r.note(r.c.Get(r.ctx, r.a))
		r.note(r.c.Allow(r.ctx, r.b, 1, time.Hour))
		r.note(r.c.Allow(r.ctx, r.b, 1, time.Hour))
	}},
	{"many", "50 50 50 50", func(r *trial) {
		for _, ttl := range []time.Duration{0, time.Hour} {
			keys := r.fill(ttl)
			found, err := r.c.MGet(r.ctx, keys...)
			r.note(len(found), err)
			r.note(r.c.Del(r.ctx, keys...))
		}
	}},
	{"keyspace", "50 true true true true", func(r *trial) {
		keys, seen := r.fill(0), map[string]bool{}
		for key, err := range r.c.Scan(r.ctx, r.prefix+"*") {
			r.ok(err)
			seen[key] = true
		}
		r.note(len(seen), nil)
		for range 4 {
			v, err := r.c.Do(r.ctx, "DBSIZE")
			size, _ := v.Int()
			r.note(size >= 50, err)
		}
		_, err := r.c.Del(r.ctx, keys...)
		r.ok(err)
	}},
	{"two-keys", `1 OK ["x"] 1 1 true`, func(r *trial) {
		r.do("SADD", r.a, "x")
		r.do("RENAME", r.a, r.b)
		r.do("SUNION", r.a, r.b)
		r.do("DEL", r.a, r.b)
		r.do("RPUSH", r.b, "job")
		v, err := r.c.Do(r.ctx, "BRPOP", r.a, r.b, 0)
		r.note(v.String() == fmt.Sprintf(`[%q "job"]`, r.b), err)
	}},
	{"replicas", "", func(r *trial) {
		keys := r.fill(0)
		for _, from := range []client.ReadFrom{client.AnyReplica, client.Nearest, client.BoundedStale(time.Second)} {
			eventually(r.T, "the keys on a replica", func() error {
				v, err := r.c.Do(client.ReadingFrom(r.ctx, from), "EXISTS", keys)
				if r.ok(err); v.String() != "50" {
					return fmt.Errorf("%v exist", v)
				}
				return nil
			})
		}
	}},
	{"transaction", "true [4 1] absent", func(r *trial) {
		var last *client.Tx
		r.ok(r.c.Tx(r.ctx, []string{r.b, r.a}, func(tx *client.Tx) error {
			last = tx
			tx.Queue("DECR", r.a)
			tx.Queue("INCR", r.b)
			_, err := tx.Get(r.ctx, r.a)
			if errors.Is(err, client.ErrNotFound) { // cause a conflict
				r.note(true, r.c.Set(r.ctx, r.a, []byte("5"), 0))
				return nil
			}
			return err
		}))
		r.note(last.Results(), nil)
		r.ok(r.c.Tx(r.ctx, nil, func(tx *client.Tx) error {
			_, err := tx.Do(r.ctx, "PING")
			tx.Set(r.a, nil, time.Hour)
			tx.Del(r.b)
			return err
		}))
		r.note(r.c.Get(r.ctx, r.b))
	}},
	{"pipeline", "[OK OK 1 PONG] [OK QUEUED QUEUED [1 2]] [1 PONG 2 2]", func(r *trial) {
		for _, commands := range [][][]any{
			{{"SET", r.a, 1}, {"RENAME", r.a, r.b}, {"GET", r.b}, {"PING"}},
			{{"MULTI"}, {"INCR", r.a}, {"INCR", r.b}, {"EXEC"}},
			{{"GET", r.a}, {"PING"}, {"GET", r.b}, {"EXISTS", r.a, r.b}},
		} {
			p := r.c.Pipeline()
			for _, args := range commands {
				p.Do(args...)
			}
			r.note(p.Exec(r.ctx))
		}
	}},
	{"script", "3 2", func(r *trial) {
		r.note(r.c.Script(`return redis.call('INCR', KEYS[1]) + redis.call('INCRBY', KEYS[2], ARGV[1])`).Run(r.ctx, []string{r.a, r.b}, 2))
		r.note(r.c.Script(`return redis.call('GET', ARGV[1])`).ReadOnly().Run(r.ctx, []string{r.a}, r.b))
	}},
	{"pubsub", "news", func(r *trial) {
		ctx, stop := context.WithCancel(r.ctx)
		defer stop()
		done := make(chan error, 1)
		go func() {
			var err error
			for ; err == nil && ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
				_, err = r.c.Publish(r.ctx, r.a, []byte("news"))
			}
			done <- err
		}()
		for m, err := range r.c.Subscribe(ctx, r.b, r.prefix+"f*") {
			r.note(m.Payload, err)
			break
		}
		stop()
		r.ok(<-done)
	}},
	{"cache", "one one map[1:one 2:two 3:three] absent absent absent", func(r *trial) {
		k := client.NewCache(r.c, r.a, client.JSON[string](), client.Policy{TTL: time.Hour, OnDown: client.Fail()})
		v, _, err := k.GetOrLoad(r.ctx, "1", load("one", r.b))
		r.note(v, err)
		r.ok(k.Put(r.ctx, "1", v, r.b)) // an election may have ended the lease
		r.note(k.Get(r.ctx, "1"))
		r.ok(k.Put(r.ctx, "2", "two"))
		r.note(k.GetOrLoadMany(r.ctx, []string{"1", "2", "3"}, func(context.Context, []string) (map[string]client.Loaded[string], error) {
			return map[string]client.Loaded[string]{"3": {Value: "three"}}, nil
		}))
		r.ok(k.InvalidateTags(r.ctx, r.b))
		r.ok(k.Update(r.ctx, "2", func(context.Context) error { return nil }))
		r.ok(k.Invalidate(r.ctx, "3", "4"))
		for _, id := range []string{"1", "2", "3"} {
			r.note(k.Get(r.ctx, id))
		}
	}},
	{"near", "", func(r *trial) {
		k := client.NewCache(r.c, r.a, client.Text(), client.Policy{TTL: time.Hour, Near: true, OnDown: client.Fail()})
		for _, want := range []string{"old", "new"} {
			eventually(r.T, want+" in the near cache", func() error {
				got, meta, err := k.GetOrLoad(r.ctx, "1", load(want, r.b))
				if r.ok(err); got != want || meta.Source != client.FromNear {
					return fmt.Errorf("got %q from %v", got, meta.Source)
				}
				return nil
			})
			_, err := r.c.Do(r.ctx, "INVALIDATETAG", r.b) // only the server can tell the near cache
			r.ok(err)
		}
	}},
	{"sessions", "full absent absent", func(r *trial) {
		s := client.NewSessions(r.c, r.a, client.Text(), client.SessionPolicy{TTL: time.Hour})
		token, err := s.Start(r.ctx, "ann", "empty")
		r.ok(err)
		other, err := s.Start(r.ctx, "ann", "empty")
		r.ok(err)
		r.ok(s.Update(r.ctx, token, func(v *string) error { *v = "full"; return nil }))
		token, err = s.Rotate(r.ctx, token)
		r.ok(err)
		session, err := s.Get(r.ctx, token)
		r.note(session.Value, err)
		r.ok(s.End(r.ctx, token))
		r.note(s.Get(r.ctx, token))
		r.ok(s.EndAll(r.ctx, "ann"))
		r.note(s.Get(r.ctx, other))
	}},
	{"queue", "bad bad 0", func(r *trial) {
		q := client.NewQueue(r.c, r.a, client.Text(), client.QueuePolicy{Workers: 1, Attempts: 1})
		for _, job := range []string{"good", "bad"} {
			_, err := q.Put(r.ctx, job, client.JobID(job))
			r.ok(err)
		}
		for _, settle := range []func(context.Context, client.DeadJob[string]) error{q.Requeue, q.Discard} {
			ctx, stop := context.WithCancel(r.ctx)
			err := q.Work(ctx, func(_ context.Context, j client.Job[string]) error {
				if j.Value == "good" {
					return nil
				}
				stop()
				return errors.New("failed")
			})
			stop()
			r.ok(err)
			for dead, err := range q.Dead(r.ctx) {
				r.note(dead.Value, err)
				r.ok(settle(r.ctx, dead))
			}
		}
		stats, err := q.Stats(r.ctx)
		r.note(stats.Waiting+stats.Running+stats.Dead, err)
	}},
	{"topology", "16384 true", func(r *trial) {
		topology, err := r.c.Topology(r.ctx)
		slots := 0
		for _, s := range topology.Shards {
			slots += int(s.Last-s.First) + 1
		}
		r.note(slots, err)
		r.note(r.c.Stats().Commands > 0, nil)
	}},
}
