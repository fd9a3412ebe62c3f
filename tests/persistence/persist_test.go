package persistence

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
)

func TestSnapshotsAreExchangedWithRedis(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	redis, dir := harness.RedisBinary(t), t.TempDir()
	real := peer.Run(t, peer.Redis(redis, "--dir", dir, "--dbfilename", "theirs.rdb"))
	theirs := harness.Dial(t, real)
	harness.FillAllTypes(t, theirs)
	want := harness.Contents(t, theirs)
	harness.Must(t, theirs, "SAVE")

	ours, c := harness.StartCached(t, "--dir", dir, "--dbfilename", "theirs.rdb", "--save", "3600 1", "--enable-protected-configs", "yes")
	harness.ExpectContents(t, harness.Contents(t, harness.AwaitLoaded(t, c)), want)
	harness.Must(t, c, "CONFIG", "SET", "dbfilename", "ours.rdb")
	harness.Must(t, c, "SAVE")
	if err := ours.Stop(time.Minute); err != nil {
		t.Fatal(err)
	}
	back := harness.AwaitLoaded(t, harness.Dial(t, peer.Run(t, peer.Redis(redis, "--dir", dir, "--dbfilename", "ours.rdb"))))
	harness.ExpectContents(t, harness.Contents(t, back), want)
}

func TestARestartBringsTheSnapshotBack(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	settings := []string{"--dir", dir, "--save", "3600 1", "--enable-debug-command", "yes"}
	p, c := harness.StartCached(t, settings...)
	harness.FillAllTypes(t, c)
	want := harness.Contents(t, c)
	harness.Must(t, c, "DEBUG", "RELOAD")
	harness.ExpectContents(t, harness.Contents(t, c), want)
	harness.Must(t, c, "SET", "s:late", "written at the end")
	want["0 s:late"] = "string -1 written at the end"
	if err := p.Stop(time.Minute); err != nil {
		t.Fatal(err)
	}
	p, c = harness.StartCached(t, settings...)
	harness.ExpectContents(t, harness.Contents(t, harness.AwaitLoaded(t, c)), want)
	harness.Must(t, c, "FLUSHALL")
	if _, err := c.Do("SHUTDOWN", "NOSAVE"); err == nil {
		t.Error("SHUTDOWN replied")
	}
	<-p.Ended()
	_, c = harness.StartCached(t, settings...)
	harness.ExpectContents(t, harness.Contents(t, harness.AwaitLoaded(t, c)), want)
	if left, err := filepath.Glob(filepath.Join(dir, "temp-*")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v (%v)", left, err)
	}
}

func TestABrokenSnapshotStopsTheStart(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	dir := t.TempDir()
	p, c := harness.StartCached(t, "--dir", dir)
	harness.FillAllTypes(t, c)
	harness.Must(t, c, "SAVE")
	p.Kill()
	path := filepath.Join(dir, "dump.rdb")
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for name, broken := range map[string][]byte{
		"cut": whole[:len(whole)/2], "flipped": slices.Concat(whole[:len(whole)/2], []byte{whole[len(whole)/2] ^ 4}, whole[len(whole)/2+1:]), "empty": {},
	} {
		if err := os.WriteFile(path, broken, 0o644); err != nil {
			t.Fatal(err)
		}
		p, err := peer.Start(peer.Cached(peer.Binary(t), "--dir", dir, "--save", "100 1"))
		if err == nil {
			select {
			case <-p.Ended():
			case <-time.After(time.Minute):
				t.Errorf("%s: the node serves", name)
				p.Kill()
			}
			err = fmt.Errorf("%s", p.Log())
		}
		if !strings.Contains(err.Error(), "cannot load the data file") {
			t.Errorf("%s: %v", name, err)
		}
		if now, err := os.ReadFile(path); err != nil || len(now) != len(broken) {
			t.Errorf("%s: the file was touched (%v)", name, err)
		}
	}
}

// TestASnapshotUnderWritesIsOneInstant has writers number their writes, each over
// keys of its own in turns. A file that shows the state at one instant shows of each
// writer just its writes up to one number; and where two keys are written by one
// command, both or neither.
func TestASnapshotUnderWritesIsOneInstant(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	const writers, keys = 3, 500
	redis, dir := harness.RedisBinary(t), t.TempDir()
	p, c := harness.StartCached(t, "--dir", dir)
	harness.FillAllTypes(t, c)
	key := func(w, i int) string { return fmt.Sprintf("w:%d:%d", w, i) }
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for w := range writers {
		conn := harness.Dial(t, p)
		for i := range keys {
			harness.Must(t, conn, "MSET", key(w, i), fmt.Sprint(i-keys), key(w, i)+":twin", fmt.Sprint(i-keys))
		}
		wg.Go(func() {
			for n := 0; ; n += 50 {
				select {
				case <-stop:
					return
				default:
				}
				for i := n; i < n+50; i++ {
					conn.Queue("MSET", key(w, i%keys), fmt.Sprint(i), key(w, i%keys)+":twin", fmt.Sprint(i))
					conn.Queue("HSET", fmt.Sprint("wh:", w), fmt.Sprint(i%keys), fmt.Sprint(i))
				}
				conn.Flush()
				for range 100 {
					if _, err := conn.Read(); err != nil {
						return
					}
				}
			}
		})
	}
	for range suite.Rounds(2, 5) {
		time.Sleep(50 * time.Millisecond)
		harness.Must(t, c, "SAVE")
		back := harness.AwaitLoaded(t, harness.Dial(t, peer.Run(t, peer.Redis(redis, "--dir", dir))))
		for w := range writers {
			last, least := -keys-1, 1<<60
			for i := range keys {
				n, twin := harness.Text(harness.Must(t, back, "GET", key(w, i))), harness.Text(harness.Must(t, back, "GET", key(w, i)+":twin"))
				if n != twin {
					t.Fatalf("a torn MSET: %s and %s", n, twin)
				}
				var v int
				fmt.Sscan(n, &v)
				last, least = max(last, v), min(least, v)
			}
			if last-least != keys-1 {
				t.Errorf("writer %d: write %d is there, and of its %d keys one is as old as %d", w, last, keys, least)
			}
			hash := harness.Texts(harness.Must(t, back, "HGETALL", fmt.Sprint("wh:", w)))
			most := -1
			for i := 1; i < len(hash); i += 2 {
				var v int
				fmt.Sscan(hash[i], &v)
				most = max(most, v)
			}
			if most != last && most != last-1 {
				t.Errorf("writer %d: its keys show write %d, its hash %d", w, last, most)
			}
		}
	}
	close(stop)
	wg.Wait()
}

func TestAFileIsImportedIntoARunningServer(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	redis, dir := harness.RedisBinary(t), t.TempDir()
	theirs := harness.Dial(t, peer.Run(t, peer.Redis(redis, "--dir", dir)))
	harness.FillAllTypes(t, theirs)
	harness.Must(t, theirs, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)")
	harness.Must(t, theirs, "SET", "s:soon", "x", "PX", "1")
	want := harness.Contents(t, theirs)
	delete(want, "0 s:soon")
	harness.Must(t, theirs, "SAVE")

	p, c := harness.StartCached(t)
	harness.Must(t, c, "SET", "s:ttl", "mine")
	into := func(addr string, more ...string) (string, error) {
		out, err := exec.Command(peer.Binary(t), append([]string{"import-rdb", filepath.Join(dir, "dump.rdb"), "--addr", addr}, more...)...).CombinedOutput()
		return string(out), err
	}
	again := harness.Dial(t, peer.Run(t, peer.Redis(redis, "--dir", t.TempDir())))
	if out, err := into(again.Conn().RemoteAddr().String()); err != nil {
		t.Errorf("into Redis: %v: %s", err, out)
	}
	harness.ExpectContents(t, harness.Contents(t, again), want)
	if r := harness.Must(t, again, "FCALL", "f", "0"); r != int64(1) {
		t.Errorf("FCALL: %v", r)
	}

	harness.Must(t, theirs, "FUNCTION", "FLUSH")
	harness.Must(t, theirs, "SAVE")
	out, err := into(p.Addr)
	if err != nil || !strings.Contains(out, "1 existing keys were skipped") {
		t.Errorf("%v: %s", err, out)
	}
	if v := harness.Text(harness.Must(t, c, "GET", "s:ttl")); v != "mine" {
		t.Errorf("a key that was there is %q", v)
	}
	if out, err := into(p.Addr, "--replace"); err != nil {
		t.Errorf("%v: %s", err, out)
	}
	harness.ExpectContents(t, harness.Contents(t, c), want)
	if out, err := into("127.0.0.1:1"); err == nil {
		t.Errorf("into nowhere: %s", out)
	}
}
