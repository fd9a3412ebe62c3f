package group

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/test/suite"
)

func fill(t *testing.T, l *log, from, to, term uint64, size int) {
	t.Helper()
	for i := from; i <= to; i++ {
		if err := l.StoreLog(&raft.Log{Index: i, Term: term, Data: make([]byte, size)}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestLogDropsAppliedEntries(t *testing.T) {
	b := NewBudget(64 << 10)
	l := newLog(b, nil)
	fill(t, l, 1, 100, 1, 1000)
	if first, _ := l.FirstIndex(); first != 1 {
		t.Fatal("entries that are not applied are gone")
	}
	if l.fits(1000) {
		t.Fatal("a full log takes more")
	}
	h := l.hold(40, nil)
	l.reached(90)
	if first, _ := l.FirstIndex(); first != 40 {
		t.Fatalf("held from 40, first is %d", first)
	}
	if l.termAt(39) != 1 || l.termAt(38) != 0 {
		t.Fatal("the term before the first entry is not known, or too much is")
	}
	l.move(h, 60)
	if first, _ := l.FirstIndex(); first != 60 {
		t.Fatalf("held from 60, first is %d", first)
	}
	l.release(h)
	if l.size() > b.idleLimit() || !l.fits(1000) {
		t.Fatalf("%d bytes are kept", l.size())
	}
	l.close()
	if b.Used() != 0 {
		t.Fatalf("%d bytes are counted after the end", b.Used())
	}
}

// TestAfterAnInstallTheOldEndMatchesNothing: Raft still believes in the entries
// that the install threw away, until a leader's next entry cuts them off.
func TestAfterAnInstallTheOldEndMatchesNothing(t *testing.T) {
	l := newLog(NewBudget(1<<20), nil)
	fill(t, l, 1, 20, 1, 10)
	if err := l.installed(position{15, 3}); err != nil {
		t.Fatal(err)
	}
	if l.termAt(15) != 3 || l.termAt(14) != 0 || !l.hasPhantoms() {
		t.Fatal("the anchor is wrong")
	}
	var e raft.Log
	if err := l.GetLog(18, &e); err != nil || e.Term != 0 {
		t.Fatalf("a phantom is %+v, %v", e, err)
	}
	if err := l.GetLog(21, &e); !errors.Is(err, raft.ErrLogNotFound) {
		t.Fatal(err)
	}
	if err := l.DeleteRange(0, 14); err != nil { // as Raft compacts
		t.Fatal(err)
	}
	if !l.hasPhantoms() {
		t.Fatal("compaction took the phantoms for the end")
	}
	if err := l.DeleteRange(16, 20); err != nil {
		t.Fatal(err)
	}
	fill(t, l, 16, 17, 3, 10)
	if l.hasPhantoms() || l.termAt(16) != 3 || l.termAt(18) != 0 {
		t.Fatal("phantoms are left")
	}
	// And where there was nothing behind it.
	if err := l.installed(position{50, 4}); err != nil || l.hasPhantoms() {
		t.Fatal("phantoms where the log ended before", err)
	}
	if err := l.DeleteRange(0, 16); err != nil || l.hasPhantoms() {
		t.Fatal("compaction made phantoms", err)
	}
}

// TestOnDiskNoEntryTurnsIntoAnother: an entry that memory let go of is read from the
// disk, the last of them too, whose term memory still has: followers that were away get
// it, and the machine if it was not there yet.
func TestOnDiskNoEntryTurnsIntoAnother(t *testing.T) {
	l := newLog(NewBudget(64<<10), raft.NewInmemStore())
	fill(t, l, 1, 100, 1, 1000)
	if l.size() > 32<<10 {
		t.Fatalf("%d bytes are kept in memory", l.size())
	}
	for i := uint64(1); i <= 100; i++ {
		var e raft.Log
		if err := l.GetLog(i, &e); err != nil || e.Index != i || e.Type != raft.LogCommand || len(e.Data) != 1000 {
			t.Errorf("entry %d is of type %d with %d bytes, %v", i, e.Type, len(e.Data), err)
		}
	}
	if err := l.installed(position{150, 2}); err != nil || l.termAt(150) != 2 {
		t.Fatal("the term of what an install covers is not known", err)
	}
}

// TestTheFirstEntryBehindASnapshotIsItselfOrGone: Raft asks for it without asking for
// what is before, whose term it knows from the snapshot.
func TestTheFirstEntryBehindASnapshotIsItselfOrGone(t *testing.T) {
	l := newLog(NewBudget(64<<10), nil)
	if err := l.installed(position{15, 3}); err != nil {
		t.Fatal(err)
	}
	for i := uint64(16); i <= 60; i++ {
		fill(t, l, i, i, 3, 1000)
		l.reached(i)
		var e raft.Log
		if err := l.GetLog(16, &e); err == nil && len(e.Data) != 1000 {
			t.Fatalf("with %d entries behind it, the first is of type %d with %d bytes", i-16, e.Type, len(e.Data))
		}
	}
	if first, _ := l.FirstIndex(); first < 40 {
		t.Fatalf("the log begins at %d", first)
	}
}

func TestABudgetGivesTheBusyMore(t *testing.T) {
	b := NewBudget(1 << 20)
	logs := []*log{newLog(b, nil), newLog(b, nil), newLog(b, nil), newLog(b, nil)}
	if got := b.limit(0); got != 512<<10 {
		t.Fatalf("one busy group may take %d", got)
	}
	fill(t, logs[0], 1, 50, 1, 10_000)
	if got := b.limit(0); got < b.Total()/8 || got > 300<<10 {
		t.Fatalf("the next may take %d", got)
	}
	sum := int64(0)
	for _, l := range logs {
		for i := uint64(1); l.fits(10_000) && i < 200; i++ {
			fill(t, l, l.last()+1, l.last()+1, 1, 10_000)
		}
		sum += l.size()
	}
	if sum > b.Total()+b.Total()/2 {
		t.Fatalf("%d bytes of %d", sum, b.Total())
	}
}

type written []byte

func (w written) WriteTo(to io.Writer) (int64, error) {
	n, err := to.Write(w)
	return int64(n), err
}
func (w written) Close() {}

func TestASnapshotArrivesWholeOrNot(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	data := make([]byte, 3000)
	for i := range data {
		data[i] = byte(rnd.Uint32())
	}
	var b bytes.Buffer
	if err := writeFramed(&b, written(data)); err != nil {
		t.Fatal(err)
	}
	read := func(b []byte) ([]byte, error) {
		var got []byte
		err := readFramed(bytes.NewReader(b), func(r io.Reader) (err error) {
			got, err = io.ReadAll(r)
			return err
		})
		return got, err
	}
	whole := b.Bytes()
	if got, err := read(whole); err != nil || !bytes.Equal(got, data) {
		t.Fatal(err)
	}
	for cut := range whole {
		if _, err := read(whole[:cut]); !errors.Is(err, errFrame) {
			t.Fatalf("cut at %d: %v", cut, err)
		}
		bad := bytes.Clone(whole)
		bad[cut] ^= 1
		if _, err := read(bad); err == nil {
			t.Fatalf("damage at %d is not seen", cut)
		}
	}
	// A restore that reads nothing must not hide a broken stream.
	if err := readFramed(bytes.NewReader(whole[:100]), func(io.Reader) error { return nil }); err == nil {
		t.Fatal("half a snapshot was taken")
	}
}

func FuzzFrame(f *testing.F) {
	var b bytes.Buffer
	_ = writeFramed(&b, written("state"))
	f.Add(b.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		var got bytes.Buffer
		if readFramed(bytes.NewReader(b), func(r io.Reader) error { _, err := io.Copy(&got, r); return err }) != nil {
			return
		}
		var again bytes.Buffer
		if err := writeFramed(&again, written(got.Bytes())); err != nil {
			t.Fatal(err)
		}
	})
}

func TestARingIsASlice(t *testing.T) {
	suite.Extended(t)
	for seed := range uint64(20) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		var r ring
		var want []uint64
		next := uint64(0)
		for step := range 3000 {
			some := rnd.IntN(1 + len(want))
			switch rnd.IntN(8) {
			case 0:
				r.dropFirst(some)
				want = want[some:]
			case 1:
				if some > len(want)/2 {
					r.keep(some)
					want = want[:some]
				}
			default:
				for range rnd.IntN(1 + step%200) {
					next++
					r.push(raft.Log{Index: next})
					want = append(want, next)
				}
			}
			if r.n != len(want) || len(r.array) > max(smallRing, 4*r.n+3) {
				t.Fatalf("seed %d, step %d: %d entries in an array of %d, want %d", seed, step, r.n, len(r.array), len(want))
			}
			for i, index := range want {
				if r.at(i).Index != index {
					t.Fatalf("seed %d, step %d: entry %d is %d, want %d", seed, step, i, r.at(i).Index, index)
				}
			}
			kept := 0
			for i := range r.array {
				if r.array[i].Index != 0 {
					kept++
				}
			}
			if kept != r.n {
				t.Fatalf("seed %d, step %d: %d entries are kept of %d", seed, step, kept, r.n)
			}
		}
	}
}

// A resumed log also has entries before its snapshot. Raft would send the anchor as a no-op.
func TestResumedLogNeverAnchorsRightAfterItsSnapshot(t *testing.T) {
	l := newLog(NewBudget(64<<10), nil)
	l.base = 15
	fill(t, l, 1, 100, 1, 1000)
	l.reached(16)
	var e raft.Log
	if err := l.GetLog(16, &e); err == nil && len(e.Data) != 1000 {
		t.Fatalf("entry 16 has type %d and %d bytes", e.Type, len(e.Data))
	}
}
