package client_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
)

func ExampleQueue() {
	tb, end := cachetest.Program()
	defer end()
	c, ctx := cachetest.NewServer(tb).Client(), context.Background()
	mail := client.NewQueue(c, "{mail}", client.Text(), client.QueuePolicy{Workers: 1})
	mail.Put(ctx, "a letter to nowhere", client.JobID("1"))
	mail.Put(ctx, "a letter to Ann", client.JobID("2"), client.Delay(100*time.Millisecond))

	working, stop := context.WithCancel(ctx)
	mail.Work(working, func(_ context.Context, j client.Job[string]) error {
		if j.ID == "1" {
			return fmt.Errorf("no such address: %w", client.ErrNoRetry)
		}
		fmt.Println("sent", j.Value)
		stop()
		return nil
	})
	for d, err := range mail.Dead(ctx) {
		if err != nil {
			panic(err)
		}
		fmt.Println("not sent", d.Value)
		if d.Attempt < 3 {
			mail.Requeue(ctx, d)
		} else {
			mail.Discard(ctx, d)
		}
	}
	// Output:
	// sent a letter to Ann
	// not sent a letter to nowhere
}

func ExampleSessions() {
	tb, end := cachetest.Program()
	defer end()
	c, ctx := cachetest.NewServer(tb).Client(), context.Background()
	sessions := client.NewSessions(c, "session", client.Text(), client.SessionPolicy{TTL: time.Hour})
	token, err := sessions.Start(ctx, "ann", "an empty basket")
	if err != nil {
		panic(err)
	}
	s, err := sessions.Get(ctx, token)
	fmt.Println(s.User, "has", s.Value, err)

	sessions.End(ctx, token)    // signed out here
	sessions.EndAll(ctx, "ann") // and everywhere
	_, err = sessions.Get(ctx, token)
	fmt.Println(errors.Is(err, client.ErrNotFound))
	// Output:
	// ann has an empty basket <nil>
	// true
}

func ExampleValue_collections() {
	tb, end := cachetest.Program()
	defer end()
	c, ctx := cachetest.NewServer(tb).Client(), context.Background()
	c.Do(ctx, "HSET", "user", "name", "Ann")
	v, _ := c.Do(ctx, "HGETALL", "user")
	fmt.Println(v.TextMap())
	c.Do(ctx, "ZADD", "scores", 1, "Ann", 2, "Bob")
	v, _ = c.Do(ctx, "ZRANGE", "scores", 0, -1, "WITHSCORES")
	fmt.Println(v.Members())
	c.Do(ctx, "XADD", "log", "1-1", "event", "start")
	v, _ = c.Do(ctx, "XRANGE", "log", "-", "+")
	fmt.Println(v.Entries())
	v, _ = c.Do(ctx, "XREAD", "STREAMS", "log", 0)
	fmt.Println(v.Streams())
	// Output:
	// map[name:Ann] <nil>
	// [{Ann 1} {Bob 2}] <nil>
	// [{1-1 map[event:start]}] <nil>
	// map[log:[{1-1 map[event:start]}]] <nil>
}

func ExampleSessions_Rotate() {
	tb, end := cachetest.Program()
	defer end()
	c, ctx := cachetest.NewServer(tb).Client(), context.Background()
	sessions := client.NewSessions(c, "session", client.Text(), client.SessionPolicy{})
	token, _ := sessions.Start(ctx, "ann", "an empty basket")

	// Two requests carry the same cookie. The browser may keep either reply.
	first, _ := sessions.Rotate(ctx, token)
	second, _ := sessions.Rotate(ctx, token)
	fmt.Println(first != token, first == second)
	// Output: true true
}
