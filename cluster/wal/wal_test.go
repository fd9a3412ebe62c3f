package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestMain(m *testing.M) {
	suite.Waiting() // for the disk
	goleak.VerifyTestMain(m)
}

// inBothForms runs a test with files in the clear, and with encrypted ones.
func inBothForms(t *testing.T, test func(*testing.T, *atrest.Ring)) {
	t.Parallel()
	for name, keys := range map[string]*atrest.Ring{"in the clear": nil, "encrypted": ringOf(t, strings.Repeat("1", 64))} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, keys)
		})
	}
}

// ringOf has the keys of a key file with these lines.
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

func open(t testing.TB, o Options) *WAL {
	t.Helper()
	w, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func entry(index, term uint64, data string) *raft.Log {
	return &raft.Log{Index: index, Term: term, Type: raft.LogCommand, Data: []byte(data)}
}

// picture is all that a WAL holds, for comparison.
func picture(t testing.TB, w *WAL) string {
	t.Helper()
	var b bytes.Buffer
	for g := range uint64(4) {
		s := w.Store(Key{g, 1})
		first, _ := s.FirstIndex()
		last, _ := s.LastIndex()
		fmt.Fprintf(&b, "%d: %d-%d", g, first, last)
		for i := first; i <= last && last > 0; i++ {
			var e raft.Log
			if err := s.GetLog(i, &e); err != nil {
				t.Fatalf("group %d entry %d: %v", g, i, err)
			}
			fmt.Fprintf(&b, " %d/%d/%d/%s/%s", e.Index, e.Term, e.Type, e.Data, e.Extensions)
		}
		for _, k := range []string{"CurrentTerm", "vote"} {
			v, err := s.Get([]byte(k))
			fmt.Fprintf(&b, " %s=%x,%v", k, v, err)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// step does one thing that Raft does to a random group.
func step(t testing.TB, w *WAL, rnd *rand.Rand) {
	t.Helper()
	k := Key{rnd.Uint64N(4), 1}
	s := w.Store(k)
	first, _ := s.FirstIndex()
	last, _ := s.LastIndex()
	var err error
	switch n := rnd.IntN(20); {
	case n < 10:
		var es []*raft.Log
		for i := range 1 + rnd.IntN(4) {
			e := entry(last+1+uint64(i), rnd.Uint64N(9), fmt.Sprint("data ", rnd.IntN(1000)))
			if rnd.IntN(3) == 0 {
				e.Extensions, e.Type = []byte("ext"), raft.LogConfiguration
			}
			es = append(es, e)
		}
		err = s.StoreLogs(es)
	case n < 13:
		err = s.SetUint64([]byte("CurrentTerm"), rnd.Uint64N(100))
	case n < 15:
		err = s.Set([]byte("vote"), []byte(fmt.Sprint("node ", rnd.IntN(5))))
	case n < 18 && last > 0:
		err = s.DeleteRange(first, first+rnd.Uint64N(last-first+1))
	case n < 19 && last > 0:
		err = s.DeleteRange(first+rnd.Uint64N(last-first+1), last)
	case n == 19 && rnd.IntN(10) == 0:
		err = w.Drop(k)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestWhatWasWrittenIsThereAfterOpen(t *testing.T) {
	seeds := uint64(suite.Rounds(2, 6))
	inBothForms(t, func(t *testing.T, keys *atrest.Ring) { checkWhatWasWrittenIsThereAfterOpen(t, keys, seeds) })
}

func checkWhatWasWrittenIsThereAfterOpen(t *testing.T, keys *atrest.Ring, seeds uint64) {
	for seed := range seeds {
		rnd := rand.New(rand.NewPCG(seed, 1))
		o := Options{Keys: keys, Dir: t.TempDir(), Sync: Never, Segment: 2 << 10}
		w := open(t, o)
		for range 12 {
			for range 100 {
				step(t, w, rnd)
			}
			if rnd.IntN(2) == 0 {
				if err := w.compact(); err != nil {
					t.Fatal(err)
				}
			}
			want := picture(t, w)
			if err := w.Close(); err != nil {
				t.Fatal(err)
			}
			w = open(t, o)
			if got := picture(t, w); got != want {
				t.Fatalf("seed %d: before:\n%s\nafter:\n%s", seed, want, got)
			}
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOldSegmentsGo(t *testing.T) { inBothForms(t, checkOldSegmentsGo) }

func checkOldSegmentsGo(t *testing.T, keys *atrest.Ring) {
	o := Options{Keys: keys, Dir: t.TempDir(), Sync: Never, Segment: 16 << 10}
	w := open(t, o)
	quiet, busy := w.Store(Key{1, 1}), w.Store(Key{2, 1})
	if err := errors.Join(quiet.SetUint64([]byte("CurrentTerm"), 7), quiet.StoreLog(entry(1, 7, "kept"))); err != nil {
		t.Fatal(err)
	}
	for i := uint64(1); i <= 5000; i++ {
		if err := busy.StoreLog(entry(i, 1, "some data that fills segments")); err != nil {
			t.Fatal(err)
		}
		if i%100 == 0 {
			if err := busy.DeleteRange(i-99, i-1); err != nil {
				t.Fatal(err)
			}
			w.rotate() // this loop outruns the background rotation
		}
	}
	if err := w.compact(); err != nil {
		t.Fatal(err)
	}
	if n := w.Size(); n > 64<<10 {
		t.Errorf("%d bytes are kept for two entries", n)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	w = open(t, o)
	defer w.Close()
	var e raft.Log
	if err := w.Store(Key{1, 1}).GetLog(1, &e); err != nil || string(e.Data) != "kept" {
		t.Fatal(err)
	}
	if term, err := w.Store(Key{1, 1}).GetUint64([]byte("CurrentTerm")); err != nil || term != 7 {
		t.Fatal(term, err)
	}
}

// TestAQuietGroupKeepsNoDeadSegments: the oldest segment is alive, all behind it is not.
func TestAQuietGroupKeepsNoDeadSegments(t *testing.T) {
	inBothForms(t, checkAQuietGroupKeepsNoDeadSegments)
}

func checkAQuietGroupKeepsNoDeadSegments(t *testing.T, keys *atrest.Ring) {
	o := Options{Keys: keys, Dir: t.TempDir(), Sync: Never, Segment: 16 << 10}
	w := open(t, o)
	defer func() { _ = w.Close() }()
	quiet, busy := w.Store(Key{1, 1}), w.Store(Key{2, 1})
	for i := uint64(1); i <= 500; i++ {
		if err := quiet.StoreLog(entry(i, 1, "quiet, but alive")); err != nil {
			t.Fatal(err)
		}
	}
	for i := uint64(1); i <= 6000; i++ {
		if err := busy.StoreLog(entry(i, 1, "some data that fills segments")); err != nil {
			t.Fatal(err)
		}
		if i%100 == 0 {
			if err := busy.DeleteRange(i-99, i-1); err != nil {
				t.Fatal(err)
			}
			w.rotate() // this loop outruns the background rotation
		}
	}
	if err := w.compact(); err != nil {
		t.Fatal(err)
	}
	if n := w.Size(); n > 100<<10 {
		t.Errorf("%d bytes are kept", n)
	}
	want := picture(t, w)
	_ = w.Close()
	w = open(t, o)
	if got := picture(t, w); got != want {
		t.Fatal("it is not the same after Open")
	}
}

// TestAnEndAtEveryByte cuts the file at each length: all that was written before
// is there, the piece is not, and the log can be written on.
func TestAnEndAtEveryByte(t *testing.T) {
	step := suite.Rounds(5, 1)
	inBothForms(t, func(t *testing.T, keys *atrest.Ring) { checkAnEndAtEveryByte(t, keys, step) })
}

func checkAnEndAtEveryByte(t *testing.T, keys *atrest.Ring, step int) {
	rnd := rand.New(rand.NewPCG(1, 1))
	dir := t.TempDir()
	w := open(t, Options{Keys: keys, Dir: dir, Sync: Never})
	path := segmentPath(dir, 1)
	sizes, pictures := []int64{w.segments[0].head}, []string{picture(t, w)}
	for range 40 {
		// One record a step, so that each length has one answer.
		s := w.Store(Key{rnd.Uint64N(4), 1})
		last, _ := s.LastIndex()
		first, _ := s.FirstIndex()
		var err error
		switch n := rnd.IntN(6); {
		case n < 3:
			err = s.StoreLog(entry(last+1, 2, "data"))
		case n < 5:
			err = s.Set([]byte("vote"), []byte(fmt.Sprint(rnd.IntN(5))))
		case last > 0:
			err = s.DeleteRange(first, last)
		}
		if err != nil {
			t.Fatal(err)
		}
		sizes, pictures = append(sizes, w.segments[0].size), append(pictures, picture(t, w))
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for cut := 0; cut < len(whole); cut += step {
		again := t.TempDir()
		if err := os.WriteFile(segmentPath(again, 1), whole[:cut], 0o600); err != nil {
			t.Fatal(err)
		}
		w := open(t, Options{Keys: keys, Dir: again, Sync: Never})
		want := pictures[0]
		for i, size := range sizes {
			if size <= int64(cut) {
				want = pictures[i]
			}
		}
		if got := picture(t, w); got != want {
			t.Fatalf("cut at %d:\n%s\nwant:\n%s", cut, got, want)
		}
		s := w.Store(Key{1, 1})
		last, _ := s.LastIndex()
		if err := s.StoreLog(entry(last+1, 3, "after")); err != nil {
			t.Fatal(err)
		}
		want = picture(t, w)
		_ = w.Close()
		w = open(t, Options{Keys: keys, Dir: again, Sync: Never})
		if got := picture(t, w); got != want {
			t.Fatalf("cut at %d, then written on:\n%s\nwant:\n%s", cut, got, want)
		}
		_ = w.Close()
	}
}

// TestDamageIsNoTornEnd turns each bit group of a record that has others behind it.
func TestDamageIsNoTornEnd(t *testing.T) { inBothForms(t, checkDamageIsNoTornEnd) }

func checkDamageIsNoTornEnd(t *testing.T, keys *atrest.Ring) {
	dir := t.TempDir()
	w := open(t, Options{Keys: keys, Dir: dir, Segment: 4 << 10})
	for i := uint64(1); i <= 10; i++ {
		if err := w.Store(Key{1, 1}).StoreLog(entry(i, 1, "some data")); err != nil {
			t.Fatal(err)
		}
	}
	head, end := w.segments[0].head, w.segments[0].size
	reserved, _ := os.ReadFile(segmentPath(dir, 1))
	if len(reserved) != 4<<10 {
		t.Errorf("%d bytes are reserved", len(reserved))
	}
	_ = w.Close()
	whole, _ := os.ReadFile(segmentPath(dir, 1))
	for at := head; at < end-(end-head)/10; at++ { // the last of ten records may be torn
		bad := bytes.Clone([][]byte{whole, reserved}[at%2])
		bad[at] ^= 0x41
		again := t.TempDir()
		if err := os.WriteFile(segmentPath(again, 1), bad, 0o600); err != nil {
			t.Fatal(err)
		}
		if w, err := Open(Options{Keys: keys, Dir: again}); !errors.Is(err, ErrCorrupt) {
			if err == nil {
				_ = w.Close()
			}
			t.Fatalf("damage at %d: %v", at, err)
		}
	}
	// A sector that was never written is what a loss of power leaves.
	torn := append(bytes.Clone(whole), make([]byte, 1500)...)
	if err := os.WriteFile(segmentPath(dir, 1), append(torn, whole[head:head+80]...), 0o600); err != nil {
		t.Fatal(err)
	}
	w = open(t, Options{Keys: keys, Dir: dir})
	defer w.Close()
	if last, _ := w.Store(Key{1, 1}).LastIndex(); last != 10 {
		t.Fatalf("last is %d", last)
	}
}

func TestManyGroupsShareSyncs(t *testing.T) {
	w := open(t, Options{Dir: t.TempDir(), Sync: Never})
	defer w.Close()
	if err := w.SetSync(Always); err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	for g := range uint64(16) {
		wg.Go(func() {
			for i := uint64(1); i <= 20; i++ {
				if err := w.Store(Key{g, 1}).StoreLog(entry(i, 1, "data")); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	w.syncing.Lock()
	defer w.syncing.Unlock()
	if w.synced != w.written {
		t.Fatalf("%d of %d bytes are safe", w.synced, w.written)
	}
}

func TestSnapshots(t *testing.T) { inBothForms(t, checkSnapshots) }

func checkSnapshots(t *testing.T, keys *atrest.Ring) {
	w := open(t, Options{Keys: keys, Dir: t.TempDir()})
	defer w.Close()
	s := w.Snapshots(Key{3, 2})
	if metas, err := s.List(); err != nil || len(metas) != 0 {
		t.Fatal(metas, err)
	}
	c := raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}}}
	for i := uint64(1); i <= 3; i++ {
		sink, err := s.Create(1, i*10, i, c, 5, nil)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(sink, "state %d", i)
		if i == 2 {
			if err := sink.Cancel(); err != nil {
				t.Fatal(err)
			}
			continue
		}
		if err := sink.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.Create(1, 99, 9, c, 5, nil); err != nil { // the process ends in the middle
		t.Fatal(err)
	}
	metas, err := s.List()
	if err != nil || len(metas) != 1 || metas[0].Index != 30 || metas[0].Term != 3 || metas[0].ConfigurationIndex != 5 || metas[0].Size != 7 {
		t.Fatalf("%+v %v", metas, err)
	}
	_, r, err := s.Open(metas[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	if b, _ := io.ReadAll(r); string(b) != "state 3" {
		t.Fatalf("%q", b)
	}
	_ = r.Close()
	path := filepath.Join(s.dir, metas[0].ID+snapshotSuffix)
	b, _ := os.ReadFile(path)
	b[20] ^= 1
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := s.List(); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("a damaged snapshot: %v", err)
	}
	if err := w.Drop(Key{3, 2}); err != nil {
		t.Fatal(err)
	}
	if metas, err := s.List(); err != nil || len(metas) != 0 {
		t.Fatal(metas, err)
	}
}

// FuzzOpen opens any bytes as a segment: an error or a log, and the same log the next time.
func FuzzOpen(f *testing.F) {
	var b []byte
	b = appendEntry(b, Key{1, 1}, entry(1, 1, "x"))
	b = appendValue(b, Key{1, 1}, "vote", []byte("y"))
	b = appendDelete(b, Key{1, 1}, 1, 1)
	b = appendDrop(b, Key{2, 1})
	f.Add(b)
	f.Add(b[:len(b)-3])
	f.Fuzz(func(t *testing.T, b []byte) {
		dir := t.TempDir()
		s, err := createSegment(system{}, dir, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = s.file.WriteAt(b, headerSize)
		_ = s.close()
		w, err := Open(Options{Dir: dir})
		if err != nil {
			return
		}
		keys := len(w.Keys())
		size := w.Size()
		_ = w.Close()
		w = open(t, Options{Dir: dir})
		defer w.Close()
		if len(w.Keys()) != keys || w.Size() != size {
			t.Fatal("opened twice, it is not the same")
		}
	})
}

// FuzzDecode reads any body.
func FuzzDecode(f *testing.F) {
	f.Add(appendEntry(nil, Key{1, 1}, entry(1, 1, "x"))[frameSize:])
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := decode(b)
		if err != nil || r.kind != kindEntry {
			return
		}
		again := appendEntry(nil, r.key, &r.entry)
		s, err := decode(again[frameSize:])
		if err != nil || s.entry.Index != r.entry.Index || !bytes.Equal(s.entry.Data, r.entry.Data) || !bytes.Equal(s.entry.Extensions, r.entry.Extensions) {
			t.Fatalf("%+v came back as %+v, %v", r, s, err)
		}
	})
}

func BenchmarkStore(b *testing.B) {
	for _, mode := range []Sync{Always, EverySecond} {
		for _, groups := range []int{1, 16, 64} {
			b.Run(fmt.Sprintf("sync %d, %d groups", mode, groups), func(b *testing.B) {
				w := open(b, Options{Dir: b.TempDir(), Sync: mode})
				defer w.Close()
				var wg sync.WaitGroup
				for g := range groups {
					wg.Go(func() {
						s := w.Store(Key{uint64(g), 1})
						for i := uint64(1); i <= uint64(b.N/groups); i++ {
							if err := s.StoreLog(entry(i, 1, "0123456789012345678901234567890123456789")); err != nil {
								b.Error(err)
							}
						}
					})
				}
				wg.Wait()
			})
		}
	}
}

func TestAWriteThatWasRefusedIsAFaultUntilOneIsNot(t *testing.T) {
	w := open(t, Options{Dir: t.TempDir()})
	defer w.Close()
	refused := errors.New("no space left on device")
	w.fault.Store(&refused)
	if !errors.Is(w.Fault(), refused) {
		t.Errorf("fault: %v", w.Fault())
	}
	if err := w.Store(Key{1, 1}).StoreLog(entry(1, 1, "x")); err != nil || w.Fault() != nil {
		t.Errorf("after a write: %v, %v", err, w.Fault())
	}
	w.opts.Spare = func() bool { return false }
	w.fault.Store(&refused)
	if err := w.Store(Key{1, 1}).StoreLog(entry(2, 1, "x")); !errors.Is(err, refused) {
		t.Errorf("an entry that would take the room of votes: %v", err)
	}
	if err := w.Store(Key{1, 1}).Set([]byte("CurrentTerm"), []byte("3")); err != nil {
		t.Errorf("a term: %v", err)
	}
	if w.Mend(); w.Fault() != nil {
		t.Errorf("mended: %v", w.Fault())
	}
	if err := w.Store(Key{1, 1}).StoreLog(entry(2, 1, "x")); err != nil {
		t.Errorf("after it was mended: %v", err)
	}
}
