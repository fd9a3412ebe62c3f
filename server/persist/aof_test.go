package persist

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
)

// openLab opens an append-only file whose entries are SETs of a number.
func openLab(t testing.TB, dir string, sync Sync) (l *AOF, seen []string, warned int, err error) {
	t.Helper()
	return openKeyed(t, dir, sync, nil)
}

func openKeyed(t testing.TB, dir string, sync Sync, keys *atrest.Ring) (l *AOF, seen []string, warned int, err error) {
	t.Helper()
	l, _, err = OpenAOF(context.Background(), AOFOptions{Folder: dir, Name: "a", Keys: keys, Fault: func(err error, _ bool) { t.Error(err) }}, Recovery{
		Base:     func(context.Context, string) error { return nil },
		Apply:    func(e *protocol.Entry) error { seen = append(seen, string(e.Commands[0][1])); return nil },
		Torn:     true,
		Warn:     func(string, ...any) { warned++ },
		Progress: &Progress{},
	})
	if err == nil {
		l.SetSync(sync)
	}
	return l, seen, warned, err
}

func record(i int) []byte {
	e := protocol.AppendEntry(nil, &protocol.Entry{Version: 1, Commands: [][][]byte{{[]byte("SET"), []byte(fmt.Sprint(i))}}})
	return append(binary.AppendUvarint(nil, uint64(len(e))), e...)
}

func TestRecordsAreReplayedInOrder(t *testing.T) {
	for _, sync := range []Sync{SyncAlways, SyncEverySecond, SyncNever} {
		dir := t.TempDir()
		l, _, _, err := openLab(t, dir, sync)
		if err != nil {
			t.Fatal(err)
		}
		for i := range 1000 {
			l.Append(record(i))
			if i%7 == 0 {
				l.Commit()
				if sync == SyncAlways && l.synced.Load() != uint64(i+1) {
					t.Fatalf("after Commit %d of %d records are synced", l.synced.Load(), i+1)
				}
				if l.written.Load() != uint64(i+1) {
					t.Fatalf("after Commit %d of %d records are written", l.written.Load(), i+1)
				}
			}
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		l, seen, warned, err := openLab(t, dir, sync)
		if err != nil {
			t.Fatal(err)
		}
		l.Close()
		if len(seen) != 1000 || seen[0] != "0" || seen[999] != "999" || warned != 0 {
			t.Errorf("%d records, %d warnings", len(seen), warned)
		}
	}
}

func TestConcurrentCommitsSurviveRewrites(t *testing.T) {
	suite.Extended(t)
	dir := t.TempDir()
	l, _, _, err := openLab(t, dir, SyncAlways)
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	for g := range 4 {
		wg.Go(func() {
			for i := range 200 {
				l.Append(record(g*1000 + i))
				l.Commit()
			}
		})
	}
	second := l.incrPart(2)
	next, err := l.create(second)
	if err != nil {
		t.Fatal(err)
	}
	l.parts.incrs = append(l.parts.incrs, second)
	if err := l.writeManifest(l.parts); err != nil {
		t.Fatal(err)
	}
	l.rotate(next)
	wg.Wait()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	l, seen, _, err := openLab(t, dir, SyncAlways)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if len(seen) != 800 {
		t.Fatalf("%d records, want 800", len(seen))
	}
	last := map[int]int{}
	for _, s := range seen {
		var n int
		fmt.Sscan(s, &n)
		if want, started := last[n/1000]; started && n%1000 != want+1 {
			t.Fatalf("%d comes after %d", n%1000, want)
		}
		last[n/1000] = n % 1000
	}
}

func ringOf(t testing.TB, lines ...string) *atrest.Ring {
	t.Helper()
	k, err := atrest.ParseKeys(strings.Join(lines, "\n"))
	if err != nil {
		t.Fatal(err)
	}
	r := &atrest.Ring{}
	r.Use(k)
	return r
}

// TestAnEncryptedLogEndsAnywhere cuts the file at many lengths and turns a bit at many places:
// whole writes before a cut are there, and a bit in the middle is damage.
func TestAnEncryptedLogEndsAnywhere(t *testing.T) {
	suite.Extended(t)
	dir, keys := t.TempDir(), ringOf(t, strings.Repeat("1", 64))
	l, _, _, err := openKeyed(t, dir, SyncNever, keys)
	if err != nil {
		t.Fatal(err)
	}
	ends := []int64{l.good}
	for i := range 30 {
		l.Append(record(i))
		if i%3 == 2 {
			l.Commit() // three records in one frame
			ends = append(ends, l.good)
		}
	}
	l.Close()
	path := filepath.Join(dir, "a.1.incr.log")
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for at := int64(len(whole)); at >= 0; at -= 7 {
		want := 0
		for i, end := range ends {
			if end <= at {
				want = 3 * i
			}
		}
		os.WriteFile(path, whole[:at], 0o644)
		if at >= 8 { // less cannot be: the file is named in the manifest when its beginning is synced
			l, seen, _, err := openKeyed(t, dir, SyncNever, keys)
			if err != nil || len(seen) != want {
				t.Fatalf("cut at %d: %d records, want %d, %v", at, len(seen), want, err)
			}
			l.Append(record(99))
			l.Close()
			l, again, warned, err := openKeyed(t, dir, SyncNever, keys)
			if err != nil || len(again) != want+1 || warned != 0 {
				t.Fatalf("cut at %d, then written on: %d records, %d warnings, %v", at, len(again), warned, err)
			}
			l.Close()
		}
		if at > ends[0]+8 && at < ends[len(ends)-2] {
			bad := bytes.Clone(whole)
			bad[at] ^= 1
			os.WriteFile(path, bad, 0o644)
			if _, _, _, err := openKeyed(t, dir, SyncNever, keys); !errors.Is(err, errDamage) {
				t.Errorf("a bit at %d: %v", at, err)
			}
		}
	}
}

// TestALogGoesOnUnderTheFirstKey opens one with other keys: what is new is encrypted with the
// first, what is old is read, and a rewrite is due until nothing is.
func TestALogGoesOnUnderTheFirstKey(t *testing.T) {
	dir, old, next := t.TempDir(), strings.Repeat("1", 64), strings.Repeat("2", 64)
	written := 0
	for _, lines := range [][]string{{"none"}, {old}, {next, old}, {"none", next, old}} {
		l, seen, _, err := openKeyed(t, dir, SyncNever, ringOf(t, lines...))
		if err != nil || len(seen) != written {
			t.Fatalf("%d keys: %d records of %d, %v", len(lines), len(seen), written, err)
		}
		if due := written > 0; l.hasFirstKey() == due {
			t.Errorf("%d keys: a rewrite is due: %t", len(lines), !due)
		}
		l.Append(record(written))
		l.Close()
		written++
	}
	if _, _, _, err := openKeyed(t, dir, SyncNever, ringOf(t, next)); !errors.Is(err, atrest.ErrKey) {
		t.Errorf("without a key: %v", err)
	}
}

// FuzzLog: no file does harm, and what a torn one leaves is a beginning of it that is
// read the same way again.
func FuzzLog(f *testing.F) {
	whole := []byte(aofMagic)
	for i := range 3 {
		r := record(i)
		whole = binary.LittleEndian.AppendUint32(whole, uint32(len(r)))
		whole = binary.LittleEndian.AppendUint32(whole, crcOf(r))
		whole = append(whole, r...)
	}
	for _, n := range []int{0, 5, len(aofMagic), 20, len(whole) - 1, len(whole)} {
		f.Add(whole[:n])
	}
	f.Add(append(whole[:len(whole):len(whole)], make([]byte, 100)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		dir := t.TempDir()
		path := filepath.Join(dir, "a.1.incr.log")
		os.WriteFile(filepath.Join(dir, "a.manifest"), []byte("file a.1.incr.log seq 1 type i\n"), 0o644)
		os.WriteFile(path, b, 0o644)
		l, seen, _, err := openSafe(t, dir)
		if err != nil {
			return
		}
		l.Close()
		l, again, warned, err := openSafe(t, dir)
		if err != nil || warned != 0 || len(again) != len(seen) {
			t.Fatalf("%d records, then %d, with %d warnings (%v)", len(seen), len(again), warned, err)
		}
		l.Close()
	})
}

// openSafe is openLab for entries of any content.
func openSafe(t testing.TB, dir string) (l *AOF, seen []string, warned int, err error) {
	l, _, err = OpenAOF(context.Background(), AOFOptions{Folder: dir, Name: "a", Fault: func(err error, _ bool) { t.Error(err) }}, Recovery{
		Base:     func(context.Context, string) error { return nil },
		Apply:    func(e *protocol.Entry) error { seen = append(seen, fmt.Sprint(e)); return nil },
		Torn:     true,
		Warn:     func(string, ...any) { warned++ },
		Progress: &Progress{},
	})
	return l, seen, warned, err
}

// Long records are not copied into the buffer of the short ones.
func TestLongRecordsKeepTheirOrderAcrossRotationAndWriteErrors(t *testing.T) {
	for _, keys := range []*atrest.Ring{nil, ringOf(t, strings.Repeat("ab", 32))} {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		dir := t.TempDir()
		l, _, _, err := openKeyed(t, dir, SyncNever, keys)
		must(err)
		var want []string
		appendRecords := func() {
			for _, size := range []int{1, 70 << 10, longFrame, 1, 60 << 10} {
				want = append(want, fmt.Sprint(len(want), strings.Repeat("x", size)))
				e := protocol.AppendEntry(nil, &protocol.Entry{Version: 1, Commands: [][][]byte{{[]byte("SET"), []byte(want[len(want)-1])}}})
				l.Append(append(binary.AppendUvarint(nil, uint64(len(e))), e...))
			}
		}
		next, err := l.create(l.incrPart(2))
		must(err)
		must(l.addPart(l.incrPart(2)))
		readOnly, err := os.Open(next.Name())
		must(err)

		l.writing.Lock()
		writable := next.File
		next.File, l.o.Fault = readOnly, func(error, bool) {}
		appendRecords()
		l.rotate(next)
		for range 2 {
			appendRecords()
			if l.write(false); !l.failing.Load() {
				t.Error("a write to a read-only file has succeeded")
			}
		}
		next.File = writable
		l.writing.Unlock()
		appendRecords()
		must(errors.Join(l.Close(), readOnly.Close()))

		l, seen, warned, err := openKeyed(t, dir, SyncNever, keys)
		must(err)
		must(l.Close())
		if !slices.Equal(seen, want) || warned != 0 {
			t.Errorf("replayed %.4q with %d warnings, want %.4q", seen, warned, want)
		}
	}
}
