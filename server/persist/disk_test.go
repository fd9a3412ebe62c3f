package persist

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/store"
)

// lone is a node without functions or a master.
type lone struct{}

func (lone) Codes() [][]byte                        { return nil }
func (lone) Load([]byte) error                      { return nil }
func (lone) Flush() error                           { return nil }
func (lone) Origin() func(func()) Origin            { return nil }
func (lone) Replay(in io.Reader) (n int64, e error) { return io.Copy(io.Discard, in) }

// rig is a Disk over a keyspace of its own, whose files lie in a folder of the test.
type rig struct {
	t       *testing.T
	disk    *Disk
	table   *command.Table
	db      *store.DB
	changes int64
	keys    *atrest.Ring
}

func newRig(t *testing.T, dir string, args ...string) *rig {
	t.Helper()
	cfg := config.New()
	if err := cfg.Load(append([]string{"--dir", dir}, args...), nil, nil); err != nil {
		t.Fatal(err)
	}
	ks, err := store.Open(store.Options{Databases: 2, MaxMemory: 64 << 20, Policy: "noeviction"})
	if err != nil {
		t.Fatal(err)
	}
	table, err := command.NewTable(command.Data())
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{t: t, table: table, db: ks.View(), keys: &atrest.Ring{}}
	r.disk = Open(Options{
		Config: cfg, Engine: engine.New(ks, nil), Table: table, Logger: slog.New(slog.DiscardHandler), Keys: r.keys,
		Settings: func() *command.Settings { return &command.Settings{MaxString: 1 << 20} },
		Changes:  func() int64 { return r.changes }, Evict: func(int64) {}, Halt: func() { t.Error("halted") },
		Functions: lone{}, Master: lone{},
	})
	t.Cleanup(func() { ks.Close() })
	return r
}

func (r *rig) run(line string) string {
	r.t.Helper()
	var args [][]byte
	for _, w := range strings.Fields(line) {
		args = append(args, []byte(w))
	}
	cmd, err := r.table.Resolve(args)
	if err != nil {
		r.t.Fatal(err)
	}
	var out protocol.Writer
	c := engine.Call{Call: command.Call{Cmd: cmd, Args: args, DB: r.db, Out: &out, Now: time.Now().UnixMilli(), Rand: command.NewRand(1), Settings: r.disk.o.Settings()}}
	r.disk.o.Engine.Apply(&c)
	r.changes += int64(c.Changes)
	b, _ := out.Bytes()
	return strings.TrimSpace(string(b))
}

func (r *rig) expect(line, want string) {
	r.t.Helper()
	if got := r.run(line); got != want {
		r.t.Errorf("%s: %q, want %q", line, got, want)
	}
}

func (r *rig) recover() {
	r.t.Helper()
	if _, err := r.disk.Recover(false); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) close(save bool) {
	r.t.Helper()
	mode := NoSave
	if save {
		mode = SaveOnce
	}
	if err := r.disk.Close(mode); err != nil {
		r.t.Fatal(err)
	}
}

func TestRecoverReadsSnapshotOrAppendOnlyFile(t *testing.T) {
	for name, args := range map[string][]string{
		"snapshot":         {"--save", "3600 1"},
		"append-only file": {"--appendonly", "yes", "--save", ""},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			r := newRig(t, dir, args...)
			r.recoverIfAny()
			r.run("SET k 7")
			r.close(r.disk.SavePoints())
			r = newRig(t, dir, args...)
			if !r.disk.Loading() {
				t.Fatal("there are files, and clients are not told to wait")
			}
			r.recover()
			if r.disk.Loading() {
				t.Error("the files are read, and clients wait still")
			}
			r.expect("INCR k", ":8")
			r.close(false)
		})
	}
}

// TestFilesOfALoneNodeFollowTheFirstKey has one that keeps files in the clear get a key, then
// another one, and then none, while it runs.
func TestFilesOfALoneNodeFollowTheFirstKey(t *testing.T) {
	dir, args := t.TempDir(), []string{"--appendonly", "yes", "--save", "3600 100000"}
	r := newRig(t, dir, args...)
	r.recoverIfAny()
	r.run("SET planted planted")
	if _, err := r.disk.Save(); err != nil {
		t.Fatal(err)
	}
	old, next := strings.Repeat("1", 64), strings.Repeat("2", 64)
	for _, lines := range [][]string{{old}, {next, old}, {next}, {"none", next}, {"none"}} {
		r.keys.Use(ringOf(t, lines...).Keys())
		for now := time.Now(); ; now = now.Add(time.Minute) {
			r.disk.Tick(now)
			r.disk.work.Wait()
			keys, err := FileKeys(r.disk.o.Config)
			if err != nil || len(keys) != 3 {
				t.Fatalf("%d files, %v", len(keys), err)
			}
			if !slices.ContainsFunc(slices.Collect(maps.Values(keys)), func(id string) bool { return id != r.keys.Keys().ID() }) {
				break
			}
			if now.After(time.Now().Add(time.Hour)) {
				t.Fatalf("key %q: files have %v", r.keys.Keys().ID(), keys)
			}
		}
		r.run("INCR planted-count")
		r.close(false)
		for name := range must(FileKeys(r.disk.o.Config)) {
			if b, err := os.ReadFile(name); err != nil || bytes.Contains(b, []byte("planted")) != (lines[0] == "none") {
				t.Errorf("with %d keys %s shows what was planted, or does not: %v", len(lines), name, err)
			}
		}
		r = newRig(t, dir, args...)
		r.keys.Use(ringOf(t, lines[0]).Keys()) // the older keys are not needed any more
		r.recover()
	}
	r.expect("INCR planted-count", ":6")
	r.close(false)
}

func TestAChangedBitOfAnEncryptedSnapshotIsTold(t *testing.T) {
	dir, keys := t.TempDir(), ringOf(t, strings.Repeat("1", 64)).Keys()
	r := newRig(t, dir, "--save", "3600 1")
	r.keys.Use(keys)
	r.run("SET k 7")
	r.close(true)
	path := r.disk.SnapshotPath()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b[len(b)/2] ^= 1
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	r = newRig(t, dir, "--save", "3600 1")
	r.keys.Use(keys)
	if _, err := r.disk.Recover(false); !errors.Is(err, atrest.ErrDamaged) {
		t.Error(err)
	}
	r.close(false)
}

func must(keys map[string]string, err error) map[string]string {
	if err != nil {
		panic(err)
	}
	return keys
}

func (r *rig) recoverIfAny() {
	if r.disk.Loading() {
		r.recover()
	}
}

// TestReplicaSyncKeepsScheduledSave: BGSAVE SCHEDULE waits for a rewrite,
// and a replica may come first.
func TestReplicaSyncKeepsScheduledSave(t *testing.T) {
	r := newRig(t, t.TempDir(), "--save", "")
	defer r.close(false)
	r.run("SET k 7")
	r.disk.mu.Lock()
	r.disk.take(&r.disk.rewrites)
	r.disk.mu.Unlock()
	if scheduled, err := r.disk.BGSave(true); !scheduled || err != nil {
		t.Fatalf("scheduled: %v, %v", scheduled, err)
	}
	r.disk.mu.Lock()
	r.disk.current, r.disk.rewrites.running = nil, false
	r.disk.mu.Unlock()
	_, giveBack, err := r.disk.Lend(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	r.disk.Tick(time.Now())
	if i := r.disk.Info(); i.Saves.Count != 0 || !i.Saves.Scheduled {
		t.Errorf("while a replica is sent a snapshot: %+v", i.Saves)
	}
	giveBack()
	r.disk.Tick(time.Now())
	r.disk.work.Wait()
	if i := r.disk.Info(); i.Saves.Count != 1 || i.Saves.Scheduled {
		t.Errorf("after that: %+v", i.Saves)
	}
}

// TestEntriesOfTheFirstReleaseReplayAlike: its entries are of version 1, in which a
// key is gone in the millisecond of its expiry already.
func TestEntriesOfTheFirstReleaseReplayAlike(t *testing.T) {
	const at = 4_000_000_000_000
	for version, want := range map[uint8][2]string{1: {"1", "1"}, 2: {"8", "2"}, protocol.LatestEntryVersion: {"8", "2"}} {
		r := newRig(t, t.TempDir(), "--save", "")
		apply := r.disk.replayer()
		for _, step := range []struct {
			now  int64
			line string
		}{
			{at - 10, "SET k 7 PX 10"}, {at, "INCR k"}, {at, "PERSIST k"},
			{at - 10, "HSET h f 1 g 1"}, {at - 10, "HPEXPIRE h 10 FIELDS 1 f"}, {at, "HINCRBY h f 1"}, {at, "HPERSIST h FIELDS 1 f"},
		} {
			var args [][]byte
			for _, w := range strings.Fields(step.line) {
				args = append(args, []byte(w))
			}
			e := protocol.Entry{Version: version, Now: step.now, Commands: [][][]byte{args}}
			if err := apply(&e); err != nil {
				t.Fatal(err)
			}
		}
		r.expect("GET k", "$1\r\n"+want[0])
		r.expect("HGET h f", "$1\r\n"+want[1])
		r.close(false)
	}
}
