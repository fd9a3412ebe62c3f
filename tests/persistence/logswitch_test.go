package persistence

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// writeLog has a real Redis write a log, and returns what it holds.
func writeLog(t *testing.T, dir string, settings ...string) map[string]string {
	t.Helper()
	args := append([]string{"--dir", dir, "--appendonly", "yes", "--appendfsync", "always", "--aof-timestamp-enabled", "yes"}, settings...)
	p := peer.Run(t, peer.Redis(harness.RedisBinary(t), args...))
	c := harness.AwaitLoaded(t, harness.Dial(t, p))
	harness.FillAllTypes(t, c)
	harness.Must(t, c, "BGREWRITEAOF")
	for range harness.MaxPolls {
		if harness.InfoField(t, c, "persistence", "aof_rewrite_in_progress") == "0" {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	harness.Must(t, c, "SET", "s:soon", "x", "EX", "1000")
	harness.Must(t, c, "MULTI")
	harness.Must(t, c, "RPUSH", "m", "1", "2")
	harness.Must(t, c, "SELECT", "9")
	harness.Must(t, c, "INCR", "n")
	harness.Must(t, c, "EXEC")
	harness.Must(t, c, "SELECT", "0")
	harness.Must(t, c, "SPOP", "set:20")
	harness.Must(t, c, "EVAL", "redis.call('SET', KEYS[1], 'x', 'EX', 500)", "1", "e")
	harness.Must(t, c, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function(keys) return redis.call('INCR', keys[1]) end)")
	want := harness.Contents(t, c)
	p.Kill()
	return want
}

func TestALogOfRedisIsGoneOnWith(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	for _, preamble := range []string{"yes", "no"} {
		t.Run("preamble "+preamble, func(t *testing.T) {
			dir := t.TempDir()
			want := writeLog(t, dir, "--aof-use-rdb-preamble", preamble)
			p, c := harness.Restart(t, harness.AOFFlags(dir)...)
			harness.ExpectContents(t, harness.NormalizeContents(harness.Contents(t, c)), harness.NormalizeContents(want))
			harness.Must(t, c, "FCALL", "f", "1", "more")
			want = harness.Contents(t, c)
			p.Kill()
			_, c = harness.Restart(t, harness.AOFFlags(dir)...)
			harness.ExpectContents(t, harness.Contents(t, c), want)
			if kept, _ := filepath.Glob(filepath.Join(dir, "appendonlydir", "*.incr.aof")); len(kept) != 1 {
				t.Errorf("Redis's files: %v", kept)
			}
		})
	}
}

// TestTheSingleFileOfOldRedisIsReadToItsTornEnd joins the parts to what Redis before
// version 7 wrote.
func TestTheSingleFileOfOldRedisIsReadToItsTornEnd(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	from, dir := t.TempDir(), t.TempDir()
	want := writeLog(t, from)
	var all bytes.Buffer
	for _, kind := range []string{"*.base.rdb", "*.incr.aof"} {
		files, _ := filepath.Glob(filepath.Join(from, "appendonlydir", kind))
		for _, f := range files {
			b, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			all.Write(b)
		}
	}
	all.WriteString("*1\r\n$5\r\nMULTI\r\n*3\r\n$3\r\nSET\r\n$4\r\ntorn\r\n$1\r\n1\r\n*2\r\n$4\r\nIN")
	if err := os.WriteFile(filepath.Join(dir, "appendonly.aof"), all.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
	p, c := harness.Restart(t, harness.AOFFlags(dir)...)
	harness.ExpectContents(t, harness.Contents(t, c), want)
	logs(t, p, "incomplete command")
	p.Kill()
	_, c = harness.Restart(t, harness.AOFFlags(dir)...)
	harness.ExpectContents(t, harness.Contents(t, c), want)
}

func TestTheLogIsSwitchedWhileTheNodeRuns(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	dir := t.TempDir()
	p, c := harness.StartCached(t, "--dir", dir)
	harness.FillAllTypes(t, c)
	harness.Must(t, c, "CONFIG", "SET", "appendonly", "yes")
	harness.Must(t, c, "SET", "soon", "after")
	settled := func() {
		for range harness.MaxPolls {
			info, err := c.Info("persistence")
			if err != nil {
				t.Fatal(err)
			}
			if info["aof_rewrite_in_progress"] == "0" && info["aof_rewrites"] != "0" {
				return
			}
			time.Sleep(10 * time.Millisecond)
		}
		t.Fatal("the log has no base")
	}
	settled()
	harness.Must(t, c, "RPUSH", "list:new", "1", "2")
	harness.Must(t, c, "CONFIG", "SET", "appendonly", "no")
	harness.Must(t, c, "SET", "not", "logged")
	for range harness.MaxPolls {
		if _, err := c.Do("CONFIG", "SET", "appendonly", "yes"); err == nil {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	for range harness.MaxPolls {
		if harness.InfoField(t, c, "persistence", "aof_rewrites") == "2" {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	harness.Must(t, c, "INCR", "last")
	want := harness.Contents(t, c)
	p.Kill()
	_, c = harness.Restart(t, harness.AOFFlags(dir)...)
	harness.ExpectContents(t, harness.Contents(t, c), want)
	if files, _ := filepath.Glob(filepath.Join(dir, "appendonlydir", "*")); len(files) != 3 {
		t.Errorf("the folder holds %v", files)
	}
}

// TestTheLogOfAMemberIsSwitchedAtItsStart: only when it is synced changes while it runs.
func TestTheLogOfAMemberIsSwitchedAtItsStart(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	for was, other := range map[string]string{"yes": "no", "no": "yes"} {
		c, dir := &testcluster.InProcess{T: t}, t.TempDir()
		srv := c.Listen(dir, "--cluster-enabled", "yes", "--replicas", "1", "--appendonly", was)
		c.Join(srv)
		w := harness.DialWire(t, srv.Addr())
		if got := w.Do(t, "CONFIG SET appendonly "+other); !strings.HasPrefix(got, "(error)") || !strings.Contains(got, "restart the node") {
			t.Errorf("appendonly %s: %s", other, got)
		}
		harness.Expect(t, w, "CONFIG GET appendonly", "1) \"appendonly\"\n2) \""+was+"\"")
		logs := was == "yes"
		if got := w.Do(t, "INFO persistence"); strings.Contains(got, "aof_enabled:1") != logs {
			t.Errorf("appendonly %s: %s", was, got)
		}
		for _, mode := range []string{"always", "no", "always", "everysec"} {
			harness.Expect(t, w, "CONFIG SET appendfsync "+mode, "OK")
			mark, err := os.ReadFile(filepath.Join(dir, "wal", "lineage"))
			if (err == nil) != logs || strings.Contains(string(mark), "synced") != (logs && mode == "always") {
				t.Errorf("appendonly %s, appendfsync %s: the folder says %q, %v", was, mode, mark, err)
			}
		}
	}
}
