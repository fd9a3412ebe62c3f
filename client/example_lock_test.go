package client_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
)

func ExampleLocks() {
	tb, end := cachetest.Program()
	defer end()
	c := cachetest.NewServer(tb).Client()
	ctx := context.Background()

	var highest int64 // the database keeps this with the invoice
	write := func(ctx context.Context, token int64) bool {
		if ctx.Err() != nil || token < highest {
			return false
		}
		highest = token
		return true
	}

	locks := client.NewLocks(c, "invoice", client.LockPolicy{TTL: time.Minute})
	for range 2 {
		lock, err := locks.Acquire(ctx, "42")
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(write(lock.Context(), lock.Token()))
		fmt.Println(lock.Release(ctx))
	}
	// Output:
	// true
	// <nil>
	// true
	// <nil>
}

func ExampleClient_AllowQuota() {
	tb, end := cachetest.Program()
	defer end()
	c := cachetest.NewServer(tb).Client()
	for range 3 {
		q, err := c.AllowQuota(context.Background(), "logins:ada", 2, time.Hour)
		fmt.Println(q.Allowed, q.Remaining, q.RetryAfter.Round(time.Hour), err)
	}
	// Output:
	// true 1 0s <nil>
	// true 0 1h0m0s <nil>
	// false 0 1h0m0s <nil>
}
