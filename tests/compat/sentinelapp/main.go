// Sentinelapp appends numbers to a list through Sentinel, and prints each number that was acknowledged.
// Its argument is the library to use, go-redis or rueidis. The tests in ../../applications run it.
package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

const timeout = time.Second

type pushFunc func(ctx context.Context, key, value string) error

func main() {
	library, sentinels := os.Args[1], strings.Split(os.Getenv("SENTINELS"), ",")
	push := map[string]func([]string) pushFunc{"go-redis": openGoRedis, "rueidis": openRueidis}[library](sentinels)
	for n := 0; ; n++ {
		if err := push(context.Background(), library, strconv.Itoa(n)); err != nil {
			log.Print(err)
		} else {
			fmt.Println(n)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func openGoRedis(sentinels []string) pushFunc {
	// go-redis asks its Sentinel as part of a dial, with up to four attempts. If the dial times out first,
	// it keeps that Sentinel, and never recovers while the Sentinel is frozen.
	c := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: sentinels, DialTimeout: 5 * timeout, ReadTimeout: timeout, WriteTimeout: timeout,
	})
	return func(ctx context.Context, key, value string) error { return c.RPush(ctx, key, value).Err() }
}

func openRueidis(sentinels []string) pushFunc {
	dialer := net.Dialer{Timeout: timeout, KeepAlive: timeout}
	c, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress: sentinels, Sentinel: rueidis.SentinelOption{MasterSet: "mymaster", Dialer: dialer}, Dialer: dialer, ConnWriteTimeout: timeout,
	})
	if err != nil {
		log.Fatal(err)
	}
	return func(ctx context.Context, key, value string) error {
		return c.Do(ctx, c.B().Rpush().Key(key).Element(value).Build()).Error()
	}
}
