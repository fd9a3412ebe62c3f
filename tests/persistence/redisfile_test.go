package persistence

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/harness"
)

// TestRedissConfigurationKeepsItsData changes from Redis to cached as people do who keep the
// configuration file and its dir: the data is there, and goes on being kept as it was.
func TestRedissConfigurationKeepsItsData(t *testing.T) {
	t.Parallel()
	redis, dir := harness.RedisBinary(t), t.TempDir()
	file, dump := filepath.Join(dir, "redis.conf"), filepath.Join(dir, "dump.rdb")
	stock, err := os.ReadFile("../../server/config/testdata/debian.conf")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, stock, 0o640); err != nil {
		t.Fatal(err)
	}
	real := peer.Run(t, peer.Redis(redis, "--dir", dir))
	theirs := harness.Dial(t, real)
	for _, line := range []string{"SET s:text v", "RPUSH list 1 2 3", "HSET hash f v", "ZADD zset 1 a", "XADD stream 1-1 f v", "SET s:ttl v EX 100000"} {
		harness.Must(t, theirs, strings.Fields(line)...)
	}
	want := harness.Contents(t, theirs)
	harness.Must(t, theirs, "SAVE")
	real.Kill()
	original, err := os.ReadFile(dump)
	if err != nil {
		t.Fatal(err)
	}

	ours := peer.Run(t, peer.Cached(peer.Binary(t), "--dir", dir, "--logfile", "", "--pidfile", "").WithDefaultSave().WithFile(file))
	c := harness.AwaitLoaded(t, harness.Dial(t, ours))
	harness.ExpectContents(t, harness.Contents(t, c), want)
	harness.Must(t, c, "SET", "s:late", "lost with the process")
	ours.Kill()
	if b, err := os.ReadFile(dump); err != nil || !bytes.Equal(b, original) {
		t.Errorf("the snapshot changed before one was due (%v)", err)
	}

	if err := ours.Restart(); err != nil {
		t.Fatal(err)
	}
	c = harness.AwaitLoaded(t, harness.Dial(t, ours))
	harness.ExpectContents(t, harness.Contents(t, c), want)
	harness.Must(t, c, "SET", "s:late", "saved at the end")
	want["0 s:late"] = "string -1 saved at the end"
	if err := ours.Stop(time.Minute); err != nil {
		t.Fatal(err)
	}
	if err := ours.Restart(); err != nil {
		t.Fatal(err)
	}
	harness.ExpectContents(t, harness.Contents(t, harness.AwaitLoaded(t, harness.Dial(t, ours))), want)
	kept, err := filepath.Glob(dump + ".*")
	if err != nil || len(kept) != 1 {
		t.Fatalf("kept: %v, %v", kept, err)
	}
	if b, err := os.ReadFile(kept[0]); err != nil || !bytes.Equal(b, original) {
		t.Errorf("what Redis wrote is not kept as it was (%v)", err)
	}
}
