package persistence

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
)

func TestALogBringsEverythingBack(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	dir := t.TempDir()
	p, c := harness.Restart(t, harness.AOFFlags(dir)...)
	harness.FillAllTypes(t, c)
	harness.Must(t, c, "SADD", "pops", "a", "b", "c", "d", "e", "f", "1", "2")
	harness.Must(t, c, "SPOP", "pops", "3")
	harness.Must(t, c, "SPOP", "set:20000", "7000")
	harness.Must(t, c, "SPOP", "ints:20", "5")
	harness.Must(t, c, "SET", "s:gone", "x", "PX", "20")
	harness.Must(t, c, "INCRBYFLOAT", "float", "0.1")
	harness.Must(t, c, "APPEND", "s:large", "tail")
	harness.Must(t, c, "MULTI")
	harness.Must(t, c, "SET", "m:1", "1")
	harness.Must(t, c, "SELECT", "9")
	harness.Must(t, c, "SET", "m:2", "2")
	harness.Must(t, c, "SELECT", "0")
	harness.Must(t, c, "EXEC")
	harness.Must(t, c, "EVAL", "redis.call('SET', KEYS[1], ARGV[1]); redis.call('RPUSH', KEYS[2], 1, 2, 3); return 1", "2", "e:1", "e:2", "v")
	harness.Must(t, c, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function(keys) return redis.call('INCR', keys[1]) end)")
	harness.Must(t, c, "FCALL", "f", "1", "counted")
	time.Sleep(50 * time.Millisecond)
	harness.Must(t, c, "SETNX", "s:gone", "after it had expired")
	want := harness.Contents(t, c)
	if err := p.Stop(time.Minute); err != nil {
		t.Fatal(err)
	}
	p, c = harness.Restart(t, harness.AOFFlags(dir)...)
	harness.ExpectContents(t, harness.Contents(t, c), want)
	if n := harness.Must(t, c, "FCALL", "f", "1", "counted"); n != int64(2) {
		t.Errorf("FCALL: %v", n)
	}
	harness.Must(t, c, "BGREWRITEAOF")
	for i := range 500 {
		harness.Must(t, c, "RPUSH", "during", fmt.Sprint(i))
	}
	waitRewritten(t, c)
	harness.Must(t, c, "SET", "after", "it")
	harness.Must(t, c, "FCALL", "f", "1", "counted")
	want = harness.Contents(t, c)
	p.Kill() // what the kernel was given stays
	<-p.Ended()
	_, c = harness.Restart(t, harness.AOFFlags(dir)...)
	harness.ExpectContents(t, harness.Contents(t, c), want)
	files, _ := filepath.Glob(filepath.Join(dir, "appendonlydir", "*"))
	if n := harness.Must(t, c, "FCALL", "f", "1", "counted"); n != int64(4) {
		t.Errorf("FCALL: %v", n)
	}
	if len(files) != 3 {
		t.Errorf("the folder holds %v", files)
	}
}

func waitRewritten(t *testing.T, c *peer.Client) {
	t.Helper()
	for range harness.MaxPolls {
		info, err := c.Info("persistence")
		if err != nil {
			t.Fatal(err)
		}
		if info["aof_rewrite_in_progress"] == "0" && info["aof_rewrite_scheduled"] == "0" {
			if info["aof_last_bgrewrite_status"] != "ok" || info["aof_rewrites"] == "0" {
				t.Errorf("rewrite: %v", info)
			}
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatal("the rewrite does not end")
}

// TestNothingAcknowledgedIsLostByAKill has clients count up keys of their own while
// the log is rewritten and the process is killed: each counter is at least what was
// acknowledged, and at most one more.
func TestNothingAcknowledgedIsLostByAKill(t *testing.T) {
	t.Parallel()
	seed := suite.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	dir := t.TempDir()
	const clients = 8
	var acked, listed [clients]int64
	for round := range 4 {
		p, c := harness.Restart(t, harness.AOFFlags(dir, "--appendfsync", "always")...)
		for i := range clients {
			n, err := c.Do("GET", fmt.Sprint("n:", i))
			if err != nil {
				t.Fatal(err)
			}
			var v int64
			if n != nil {
				fmt.Sscan(harness.Text(n), &v)
			}
			if v < acked[i] || v > acked[i]+1 {
				t.Errorf("round %d: counter %d is %d, acknowledged %d", round, i, v, acked[i])
			}
			l, err := c.Int("LLEN", fmt.Sprint("l:", i))
			if err != nil || l < listed[i] || l > listed[i]+1 {
				t.Errorf("round %d: list %d has %d, acknowledged %d (%v)", round, i, l, listed[i], err)
			}
			acked[i], listed[i] = v, l
		}
		var wg sync.WaitGroup
		var total atomic.Int64
		for i := range clients {
			conn := harness.Dial(t, p)
			wg.Go(func() {
				for {
					n, err := conn.Int("INCR", fmt.Sprint("n:", i))
					if err != nil {
						return
					}
					acked[i] = n
					if n, err = conn.Int("RPUSH", fmt.Sprint("l:", i), "x"); err != nil {
						return
					}
					listed[i] = n
					total.Add(2)
				}
			})
		}
		time.Sleep(100 * time.Millisecond)
		harness.Must(t, c, "BGREWRITEAOF")
		time.Sleep(time.Duration(rng.IntN(300)) * time.Millisecond)
		p.Kill()
		<-p.Ended()
		wg.Wait()
		t.Logf("round %d: %d writes acknowledged", round, total.Load())
	}
}

func TestATornEndIsCutOffAndDamageIsRefused(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	dir := t.TempDir()
	p, c := harness.Restart(t, harness.AOFFlags(dir)...)
	for i := range 100 {
		harness.Must(t, c, "RPUSH", "l", fmt.Sprint(i))
	}
	if err := p.Stop(time.Minute); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "appendonlydir", "appendonly.aof.1.incr.log")
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	put := func(b []byte) {
		if err := os.WriteFile(path, b, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, torn := range [][]byte{
		whole[:len(whole)-1], whole[:len(whole)-20], append(whole[:len(whole)-3:len(whole)-3], make([]byte, 5000)...),
		append(whole[:len(whole):len(whole)], 7, 0),
	} {
		put(torn)
		p, c := harness.Restart(t, harness.AOFFlags(dir)...)
		n, err := c.Int("LLEN", "l")
		if err != nil || n < 99 || n > 100 {
			t.Errorf("%d elements (%v)", n, err)
		}
		logs(t, p, "discarded an incomplete record")
		harness.Must(t, c, "RPUSH", "l", "more")
		if err := p.Stop(time.Minute); err != nil {
			t.Fatal(err)
		}
		p, c = harness.Restart(t, harness.AOFFlags(dir)...)
		if m, err := c.Int("LLEN", "l"); err != nil || m != n+1 {
			t.Errorf("after one more: %d elements, want %d (%v)", m, n+1, err)
		}
		if err := p.Stop(time.Minute); err != nil {
			t.Fatal(err)
		}
	}
	refused := func(why string, settings ...string) {
		t.Helper()
		p, err := peer.Start(peer.Cached(peer.Binary(t), harness.AOFFlags(dir, settings...)...))
		if err == nil {
			select {
			case <-p.Ended():
			case <-time.After(time.Minute):
				t.Errorf("%s: the node serves", why)
				p.Kill()
			}
			err = fmt.Errorf("%s", p.Log())
		}
		if !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v", why, err)
		}
	}
	put(whole[:len(whole)-1])
	refused("aof-load-truncated", "--aof-load-truncated", "no")
	damaged := append([]byte(nil), whole...)
	damaged[len(whole)/2] ^= 1
	put(damaged)
	refused("corrupt")
	if now, err := os.ReadFile(path); err != nil || len(now) != len(damaged) {
		t.Errorf("a damaged file was changed (%v)", err)
	}
}

func TestALogBeginsWithTheSnapshot(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	dir := t.TempDir()
	p, c := harness.StartCached(t, "--dir", dir, "--save", "3600 1")
	harness.Must(t, c, "SET", "old", "value")
	if err := p.Stop(time.Minute); err != nil {
		t.Fatal(err)
	}
	p, c = harness.Restart(t, harness.AOFFlags(dir)...)
	harness.Must(t, c, "APPEND", "old", "+")
	p.Kill()
	<-p.Ended()
	_, c = harness.Restart(t, harness.AOFFlags(dir)...)
	if v := harness.Text(harness.Must(t, c, "GET", "old")); v != "value+" {
		t.Errorf("%q", v)
	}
}

func TestWhatWasEvictedStaysAway(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	dir := t.TempDir()
	settings := harness.AOFFlags(dir, "--maxmemory", "4mb", "--maxmemory-policy", "allkeys-lru")
	p, c := harness.Restart(t, settings...)
	for i := range 20_000 {
		c.Queue("SET", fmt.Sprint("k", i), strings.Repeat("v", 500))
		if i%500 == 499 {
			c.Flush()
			for range 500 {
				if _, err := c.Read(); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	// A node this small has no floor, so its Go heap evicts keys during a large request or a replay. With enough
	// memory from here on, only the log decides which keys return.
	harness.Must(t, c, "CONFIG", "SET", "maxmemory", "64mb")
	exists := []string{"EXISTS"}
	for i := range 20_000 {
		exists = append(exists, fmt.Sprint("k", i))
	}
	there, err := c.Int(exists...)
	if err != nil {
		t.Fatal(err)
	}
	p.Kill()
	<-p.Ended()
	_, c = harness.Restart(t, harness.AOFFlags(dir, "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru")...)
	n, err := c.Int("DBSIZE")
	if err != nil || n != there || there == 20_000 {
		t.Errorf("%d keys, want %d and fewer than were written (%v)", n, there, err)
	}
}

// logs waits until a process has logged a text: its lines come through a pipe.
func logs(t *testing.T, p *peer.Process, text string) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !strings.Contains(p.Log(), text); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Errorf("%q is not logged: %s", text, p.Log())
			return
		}
	}
}
