package persist

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/rdb"
)

// writtenBy puts a snapshot into a folder that notes who wrote it, and returns its bytes.
func writtenBy(t *testing.T, dir, note, release string) []byte {
	t.Helper()
	var b bytes.Buffer
	w := rdb.NewWriter(&b, rdb.Options{Checksum: true})
	w.Aux(note, release)
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "dump.rdb"), b.Bytes(), 0o640); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func originalsIn(t *testing.T, dir string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "dump.rdb"+originals+"*"))
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestWhatRedisWroteIsKeptOnceWhenItIsReplaced(t *testing.T) {
	dir := t.TempDir()
	theirs := writtenBy(t, dir, "redis-ver", "7.0.15")
	r := newRig(t, dir, "--save", "3600 1")
	r.recover()
	if files := originalsIn(t, dir); len(files) > 0 {
		t.Errorf("kept before it is replaced: %v", files)
	}
	for range 3 {
		if _, err := r.disk.Save(); err != nil {
			t.Fatal(err)
		}
	}
	r.close(true)
	files := originalsIn(t, dir)
	if len(files) != 1 {
		t.Fatalf("kept: %v", files)
	}
	if b, err := os.ReadFile(files[0]); err != nil || !bytes.Equal(b, theirs) {
		t.Errorf("what is kept differs (%v)", err)
	}
}

func TestWhatCannotBeReadIsKeptWhenItIsReplaced(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "dump.rdb"), []byte("REDIS0099 of the future"), 0o640); err != nil {
		t.Fatal(err)
	}
	r := newRig(t, dir, "--save", "")
	if _, err := r.disk.Save(); err != nil {
		t.Fatal(err)
	}
	r.close(false)
	if files := originalsIn(t, dir); len(files) != 1 {
		t.Errorf("kept: %v", files)
	}
}

func TestASnapshotThatCannotBeKeptIsNotReplaced(t *testing.T) {
	dir := t.TempDir()
	theirs := writtenBy(t, dir, "redis-ver", "7.0.15")
	path := filepath.Join(dir, "dump.rdb")
	old := time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)
	if err := os.Chtimes(path, old, old); err != nil {
		t.Fatal(err)
	}
	sn := Snapshot{Path: path}
	if name, err := sn.keepOriginal(); err != nil || name != path+".redis-20200102-030405" {
		t.Errorf("kept as %q, %v", name, err)
	}
	if err := copyFile(path, filepath.Join(dir, "none", "copy")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a copy into no folder: %v", err)
	}
	if err := copyFile(path, filepath.Join(dir, "copy")); err != nil {
		t.Error(err)
	}
	if b, err := os.ReadFile(filepath.Join(dir, "copy")); err != nil || !bytes.Equal(b, theirs) {
		t.Errorf("the copy differs (%v)", err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "temp-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// TestWhatIsKeptFollowsTheFirstKey: Redis's snapshot is in the clear, and must not stay so on a
// node that encrypts its files.
func TestWhatIsKeptFollowsTheFirstKey(t *testing.T) {
	dir := t.TempDir()
	writtenBy(t, dir, "redis-ver", "7.0.15")
	r := newRig(t, dir, "--save", "3600 1")
	r.keys.Use(ringOf(t, strings.Repeat("1", 64)).Keys())
	r.recover()
	if _, err := r.disk.Save(); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		r.disk.Tick(time.Now())
		r.disk.work.Wait()
	}
	r.close(false)
	for name, id := range must(FileKeys(r.disk.o.Config)) {
		if id != r.keys.Keys().ID() {
			t.Errorf("%s has key %q", name, id)
		}
	}
	files := originalsIn(t, dir)
	if len(files) != 1 {
		t.Fatalf("kept: %v", files)
	}
	if h, err := HeadOf(files[0], r.keys, ""); err != nil || h.Program != "Redis 7.0.15" {
		t.Errorf("kept: %+v, %v", h, err)
	}
}

func TestOutlookSaysWhatAStartDoes(t *testing.T) {
	for _, tt := range []struct {
		name, note, release string // of the snapshot that is there
		args                []string
		want                []string
	}{
		{"memory only", "", "", []string{"--save", ""}, []string{"memory only because the save setting is empty"}},
		{"memory only, with a snapshot", "redis-ver", "7.0.15", []string{"--save", ""}, []string{"memory only", "will be loaded at startup"}},
		{"save, and nothing there", "", "", []string{"--save", "60 1"}, []string{"will start empty", "schedule set by save 60 1"}},
		{"save", "redis-ver", "", []string{"--save", "60 1"}, []string{"will be loaded at startup", "schedule set by save 60 1"}},
		{"Redis's", "redis-ver", "7.0.15", []string{"--save", "60 1"}, []string{"The file from Redis 7.0.15 will be kept as dump.rdb.redis-*"}},
		{"Valkey's", "valkey-ver", "8.1.0", []string{"--save", "60 1"}, []string{"The file from Valkey 8.1.0 will be kept"}},
		{"a snapshot but no log yet", "redis-ver", "", []string{"--appendonly", "yes"}, []string{"dump.rdb and create an append-only log"}},
		{"a log", "", "", []string{"--appendonly", "yes"}, []string{"will replay the append-only log in", "appendonlydir. If"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			if tt.note != "" {
				writtenBy(t, dir, tt.note, tt.release)
			}
			cfg := config.New()
			if err := cfg.Load(append([]string{"--dir", dir}, tt.args...), nil, nil); err != nil {
				t.Fatal(err)
			}
			text, err := Outlook(cfg, nil, "")
			if err != nil {
				t.Fatal(err)
			}
			for _, want := range tt.want {
				if !strings.Contains(text, want) {
					t.Errorf("%q lacks %q", text, want)
				}
			}
		})
	}
}

func TestASnapshotThatCannotBeReadIsToldWithItsRemedy(t *testing.T) {
	for text, want := range map[string]string{
		"":          "move it away to start with no data",
		"REDIS0010": "move it away to start with no data",
		"REDIS0018": "aof-use-rdb-preamble no",
		"VALKEY083": "aof-use-rdb-preamble no",
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "dump.rdb"), []byte(text), 0o640); err != nil {
			t.Fatal(err)
		}
		r := newRig(t, dir, "--save", "60 1")
		_, start := r.disk.Recover(false)
		_, outlook := Outlook(r.disk.o.Config, nil, "")
		for _, err := range []error{start, outlook} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %v", text, err)
			}
		}
		r.close(true)
		if b, err := os.ReadFile(r.disk.SnapshotPath()); err != nil || string(b) != text {
			t.Errorf("%q became %q (%v)", text, b, err)
		}
	}
}

// TestANodeDoesNotEndBeforeItsDataIsSaved has the folder missing at first, as a disk would be full.
func TestANodeDoesNotEndBeforeItsDataIsSaved(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "later")
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, dir, "--save", "60 1")
		r.run("SET k 7")
		ended := make(chan error, 1)
		go func() { ended <- r.disk.Close(RetrySave) }()
		time.Sleep(time.Hour)
		select {
		case err := <-ended:
			t.Fatalf("it ended: %v", err)
		default:
		}
		if err := os.Mkdir(dir, 0o750); err != nil {
			t.Fatal(err)
		}
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	r := newRig(t, dir, "--save", "60 1")
	r.recover()
	r.expect("GET k", "$1\r\n7")
	r.close(false)
}

func TestIntactSnapshotIsNotReportedAsDamaged(t *testing.T) {
	for _, cause := range []error{atrest.ErrKey, errFewDatabases, fs.ErrPermission, rdb.ErrModule} {
		if err := withSnapshotAdvice(cause); !errors.Is(err, cause) || strings.Contains(err.Error(), "move it away") {
			t.Errorf("withSnapshotAdvice(%v) = %v", cause, err)
		}
	}
}

func TestErrorNamesFileOnce(t *testing.T) {
	for _, cause := range []error{
		rdb.ErrChecksum,
		&fs.PathError{Op: "open", Path: "dump.rdb", Err: fs.ErrPermission},
		&fs.PathError{Op: "open", Path: "temp.rdb", Err: fs.ErrPermission},
	} {
		if err := inFile("dump.rdb", cause); !errors.Is(err, cause) || strings.Count(err.Error(), "dump.rdb") != 1 {
			t.Errorf("inFile(%v) = %v", cause, err)
		}
	}
}

func TestSnapshotErrorReportsPosition(t *testing.T) {
	for cause, want := range map[error]string{
		rdb.ErrChecksum:     "RDB checksum mismatch",
		rdb.ErrFormat:       "at byte 9, the RDB data is malformed",
		io.ErrUnexpectedEOF: "the data ends unexpectedly at byte 9",
	} {
		if err := atByte(9, "", cause); !errors.Is(err, cause) || err.Error() != want {
			t.Errorf("atByte(%v) = %q, want %q", cause, err, want)
		}
	}
}

func TestSnapshotErrorGivesAdviceOnce(t *testing.T) {
	for content, advice := range map[string]string{
		"\x1f\x8b": "Decompress it first",
		"*1\r\n":   "start with appendonly yes",
		"garbage":  "move it away to start with no data",
	} {
		_, err := rdb.NewReader(strings.NewReader(content), rdb.Limits{})
		if got := withSnapshotAdvice(err).Error(); !strings.HasSuffix(got, advice) {
			t.Errorf("%q: got %q, want the suffix %q", content, got, advice)
		}
	}
}

func TestKeyRotationFindsFilesWithBracketsInTheirPath(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data[1]")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	writtenBy(t, dir, "redis-ver", "7.0.15")
	r := newRig(t, dir, "--save", "3600 1")
	r.keys.Use(ringOf(t, strings.Repeat("1", 64)).Keys())
	r.recover()
	if _, err := r.disk.Save(); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		r.disk.Tick(time.Now())
		r.disk.work.Wait()
	}
	r.close(false)
	keys := must(FileKeys(r.disk.o.Config))
	if len(keys) != 2 {
		t.Errorf("FileKeys = %v, want the snapshot and the original from Redis", keys)
	}
	for name, id := range keys {
		if id != r.keys.Keys().ID() {
			t.Errorf("%s has key %q", name, id)
		}
	}
}
