package migration

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

// writeSamples writes keys of every type into two databases, and a function.
func writeSamples(c client, prefix string) {
	for _, line := range []string{
		"SET @string text", "SET @expiring text EX 100000", "PEXPIRE @expiring 200000000 GT", "RPUSH @list a b c", "SADD @set a", "SADD @ints 1 2",
		"HSET @hash f v", "ZADD @zset 1.5 a 2 b", "PFADD @hll a b c", "INCRBYFLOAT @float 0.1", "SET @old v EX 100000", "RENAME @old @renamed",
		"XADD @stream 1-1 f v", "XADD @stream * f w", "XGROUP CREATE @stream g 0", "XREADGROUP GROUP g c COUNT 1 STREAMS @stream >",
		"XGROUP CREATE @empty g 0 MKSTREAM", "SUNIONSTORE @union @set @ints", "SET @gone 5", "EXPIRE @gone -1", "INCR @gone",
		"SET @past 5 PXAT 1", "INCR @past",
		"MULTI", "INCR @tx", "SELECT 3", "SET @other three", "SELECT 0", "INCR @tx", "EXEC",
	} {
		c.run("%s", strings.ReplaceAll(line, "@", prefix))
	}
	c.do("FUNCTION", "LOAD", fmt.Sprintf("#!lua name=%s\nredis.register_function{function_name='%[1]s', callback=function() return 7 end, flags={'no-writes'}}", prefix))
}

// expectSamples compares the samples without relying on the command's own comparison.
func expectSamples(from, to client, prefix string) {
	to.t.Helper()
	for _, line := range []string{
		"GET @string", "PEXPIRETIME @string", "PEXPIRETIME @expiring", "PEXPIRETIME @renamed", "LRANGE @list 0 -1", "SMEMBERS @set", "SCARD @union",
		"HGETALL @hash", "ZRANGE @zset 0 -1 WITHSCORES", "GET @float", "XRANGE @stream - +", "XPENDING @stream g", "TYPE @empty",
		"GET @tx", "GET @gone", "GET @past", "FCALL_RO @ 0", "SELECT 3", "GET @other", "SELECT 0",
	} {
		line = strings.ReplaceAll(line, "@", prefix)
		to.expect(line, from.run("%s", line))
	}
	to.expect("PFCOUNT "+prefix+"hll", "3")
}

// writers increment counters until the source refuses a write.
type writers struct {
	done    sync.WaitGroup
	acked   [4]atomic.Int64
	refusal [4]error
}

func startWriters(t *testing.T, addr string) *writers {
	w := &writers{}
	for i := range w.acked {
		c := dial(t, addr)
		w.done.Go(func() {
			for n := 0; w.refusal[i] == nil; n++ {
				w.refusal[i] = w.write(c, i, n)
				time.Sleep(time.Millisecond)
			}
		})
	}
	return w
}

// write also keeps keys expiring, so that the cutover has expiry times to release.
func (w *writers) write(c client, i, n int) error {
	if _, err := c.Do("INCR", fmt.Sprint("counter", i)); err != nil {
		return err
	}
	w.acked[i].Add(1)
	_, err := c.Do("EVAL", "if redis.call('INCR', KEYS[1]) == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end", "1", fmt.Sprint("window", n%50), strconv.Itoa(20+n%50*20))
	return err
}

func (w *writers) awaitProgress(t *testing.T) {
	goal := w.acked[0].Load() + 50
	await(t, "more writes", func() bool { return w.acked[0].Load() >= goal })
}

// expectExact checks, after a cutover, that the target has exactly the acknowledged increments.
func (w *writers) expectExact(to client) {
	to.t.Helper()
	w.done.Wait()
	for i := range w.acked {
		var reply peer.ErrReply
		if err := w.refusal[i]; !errors.As(err, &reply) || !strings.Contains(err.Error(), "NOREPLICAS") && !strings.Contains(err.Error(), "READONLY") {
			to.t.Errorf("writer %d stopped with %v, want a refused write", i, err)
		}
		to.expect(fmt.Sprint("GET counter", i), fmt.Sprint(w.acked[i].Load()))
	}
	for i := range 50 {
		if ttl, err := to.Int("PTTL", fmt.Sprint("window", i)); err != nil || ttl == -1 || ttl > 1000 {
			to.t.Errorf("window%d has a TTL of %d ms (%v), want at most 1000", i, ttl, err)
		}
	}
	to.expect("KEYS cached:*", "[]")
}
