// Rueidisapp is the application of TestRueidis in tests/applications, where deployment_test.go
// describes the protocol. Each round writes keys without hash tags through one node and reads them
// through every node, with and without client-side caching. Any error is fatal, because rueidis
// retries reads and the writers are connected to surviving nodes.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"
)

var (
	keys   = strings.Fields("a b c d e f g h i j k l")
	setAll = rueidis.NewLuaScript(`for _, key in ipairs(KEYS) do redis.call('SET', key, ARGV[1]) end return #KEYS`)
)

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	var clients []rueidis.Client
	for addr := range strings.SplitSeq(os.Getenv("REDIS"), ",") {
		c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}})
		if err != nil {
			return err
		}
		defer c.Close()
		clients = append(clients, c)
	}
	done, err := os.Create("done")
	if err != nil {
		return err
	}
	defer done.Close()

	round, hits := 0, 0
	for ; !stopped(); round++ {
		if err := write(ctx, clients[1+round%2], round); err != nil {
			return fmt.Errorf("round %d: write: %w", round, err)
		}
		for i, c := range clients {
			n, err := read(ctx, c, strconv.Itoa(round))
			if err != nil {
				return fmt.Errorf("round %d: instance %d: %w", round, i, err)
			}
			hits += n
		}
		if _, err := fmt.Fprintln(done, round); err != nil {
			return err
		}
	}
	ratio := float64(hits) / float64(round*len(clients)*len(keys))
	if ratio < 0.5 { // an empty cache would pass all other checks
		return fmt.Errorf("hit ratio is only %.2f", ratio)
	}
	fmt.Printf("%d rounds, hit ratio %.2f\n", round, ratio)
	return nil
}

func stopped() bool {
	_, err := os.Stat("stop")
	return err == nil
}

// write sets all keys to the round's number. It alternates between MSET, a script and a transaction.
func write(ctx context.Context, c rueidis.Client, round int) error {
	value := strconv.Itoa(round)
	mset := c.B().Mset().KeyValue()
	for _, key := range keys {
		mset = mset.KeyValue(key, value)
	}
	switch round % 3 {
	case 0:
		return c.Do(ctx, mset.Build()).Error()
	case 1:
		return setAll.Exec(ctx, c, keys, []string{value}).Error()
	default:
		return c.DoMulti(ctx, c.B().Multi().Build(), mset.Build(), c.B().Exec().Build())[2].Error()
	}
}

// read checks that each key has the wanted value or was evicted, and waits until the client-side
// cache agrees with the server. It returns the number of keys that exist.
func read(ctx context.Context, c rueidis.Client, want string) (hits int, err error) {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		stored, err := c.Do(ctx, c.B().Mget().Key(keys...).Build()).AsStrSlice()
		if err != nil {
			return 0, fmt.Errorf("MGET: %w", err)
		}
		hits = 0
		for _, value := range stored {
			if value == want {
				hits++
			} else if value != "" {
				return 0, fmt.Errorf("MGET returned %q, want %s", stored, want)
			}
		}
		cached, err := c.DoCache(ctx, c.B().Mget().Key(keys...).Cache(), time.Hour).AsStrSlice()
		if err != nil {
			return 0, fmt.Errorf("cached MGET: %w", err)
		}
		if slices.Equal(cached, stored) {
			return hits, nil
		}
		if time.Now().After(deadline) {
			return 0, fmt.Errorf("the client still caches %q, but the server has %q", cached, stored)
		}
	}
}
