package compat

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// TestLoadGoRedisAcrossMove runs while its caller colocates the prefix app:, and for one more round afterwards.
func TestLoadGoRedisAcrossMove(t *testing.T) {
	needsCluster(t)
	const keys = 32
	flag, ctx := os.Getenv("COMPAT_LOAD"), t.Context()
	// The timeout is long because go-redis repeats a write that times out.
	c := redis.NewClusterClient(&redis.ClusterOptions{Addrs: seeds, MaxRedirects: 16, ReadTimeout: time.Minute})
	defer c.Close()
	begin := func() { must(t, os.WriteFile(flag+"."+t.Name(), nil, 0o644)) }
	defer begin() // the caller must not keep waiting after a failure
	for round, last := 1, false; !last; round++ {
		_, err := os.Stat(flag)
		last = err != nil
		for i := range keys {
			key := fmt.Sprint("app:goredis:", i)
			must(t, c.Incr(ctx, key).Err())
			equal(t, c.Get(ctx, key).Val(), round)
			a, b := "{"+key+"}a", "{"+key+"}b"
			must(t, incrementBoth(ctx, c, a, b))
			equal(t, c.MGet(ctx, a, b).Val(), []int{round, round})
		}
		equal(t, len(clusterScan(t, c, "app:goredis:*")), keys)
		begin()
	}
	var found atomic.Int64
	must(t, c.ForEachMaster(ctx, func(ctx context.Context, master *redis.Client) error {
		it := master.Scan(ctx, 0, "app:goredis:*", 100).Iterator()
		for it.Next(ctx) {
			if err := master.Get(ctx, it.Val()).Err(); err != nil {
				return err
			}
			found.Add(1)
		}
		return it.Err()
	}))
	equal(t, found.Load(), keys)
}

// incrementBoth increments two keys in a transaction, which it retries if the watch is broken.
func incrementBoth(ctx context.Context, c *redis.ClusterClient, a, b string) (err error) {
	for range 16 {
		err = c.Watch(ctx, func(tx *redis.Tx) error {
			_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
				p.Incr(ctx, a)
				p.Incr(ctx, b)
				return nil
			})
			return err
		}, a)
		if !errors.Is(err, redis.TxFailedErr) {
			break
		}
	}
	return err
}

func clusterScan(t *testing.T, c *redis.ClusterClient, pattern string) map[any]bool {
	found := map[any]bool{}
	for cursor := "0"; ; {
		reply, err := c.Do(t.Context(), "CLUSTERSCAN", cursor, "MATCH", pattern, "COUNT", 1000).Slice()
		must(t, err)
		for _, key := range reply[1].([]any) {
			found[key] = true
		}
		if cursor = reply[0].(string); cursor == "0" {
			return found
		}
	}
}
