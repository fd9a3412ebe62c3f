package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/value"
)

// document returns about n bytes of random words. Each vocabulary has 500 words of its own,
// so a short document compresses only with a dictionary.
func document(vocabulary, id, n int) (b []byte) {
	for r := rand.NewPCG(uint64(vocabulary), uint64(id)); len(b) < n; {
		b = fmt.Appendf(b, "%016x,", rand.NewPCG(uint64(vocabulary), r.Uint64()%500).Uint64())
	}
	return b
}

// compressing is a keyspace with compression and a simulated clock.
type compressing struct {
	t  *testing.T
	ks *Keyspace
	db *DB
}

func newCompressing(t *testing.T, o Options) compressing {
	ks, db, _ := opened(t, o)
	ks.SetCompression(CompressionOn, db.Now())
	return compressing{t, ks, db}
}

func documentKey(id int) []byte { return fmt.Append(nil, "doc:", id) }

func (c compressing) write(vocabulary, keys int) {
	for id := range keys {
		c.db.SetString(documentKey(id), document(vocabulary, id, 600), 0)
	}
}

func (c compressing) read(vocabulary, id int) (compressed bool) {
	c.t.Helper()
	v, found := c.db.Get(documentKey(id))
	if !found || !bytes.Equal(v.Bytes(), document(vocabulary, id, 600)) {
		c.t.Fatalf("document %d is missing or has changed", id)
	}
	return v.Compressed()
}

// settle runs the background work of the given number of aging intervals.
func (c compressing) settle(intervals int) CompressionStats {
	c.t.Helper()
	for range intervals {
		c.db.Begin(c.db.Now()+agingInterval, false)
		for c.ks.CompressStep(c.db.Now()) != CompressIdle || c.ks.Maintain(100) {
		}
	}
	checkCompression(c.t, c.ks)
	return c.ks.Memory().Compression
}

// checkCompression compares the counters with the entries.
func checkCompression(t testing.TB, ks *Keyspace) {
	t.Helper()
	got := ks.Memory().Compression
	want := CompressionStats{Dictionaries: got.Dictionaries, Overhead: ks.Charged()}
	for i := range ks.stripes {
		s := &ks.stripes[i]
		s.eachEntry(func(handle uint32) {
			e := entry(s.heap.Bytes(handle))
			if e.compressed() {
				want.Values, want.PlainBytes = want.Values+1, want.PlainBytes+int64(plainLen(s.value(e)))
			} else if e.compressedOrHot() {
				want.HotBytes += int64(s.valueLen(e))
			}
			if s.ids[e.index()].db >= 0 {
				want.Saved += s.saving(e)
			}
		})
	}
	if err := ks.check(); err != nil || got != want || ks.Saved() != want.Saved {
		t.Fatalf("counted %+v and a saving of %d, want %+v; check: %v", got, ks.Saved(), want, err)
	}
}

func TestCompressionFreesMemoryAndKeepsTheDataset(t *testing.T) {
	c := newCompressing(t, Options{Stripes: 2, MaxMemory: 64 << 20})
	c.write(1, 4000)
	if c.ks.CompressStep(c.db.Now()); c.ks.Memory().Compression.Values != 0 {
		t.Error("values that were just used were compressed although memory is plentiful")
	}
	before, over := c.ks.Memory(), c.ks.Over()
	stats := c.settle(1)
	if after := c.ks.Memory(); stats.Values != 4000 || after.Dataset != before.Dataset || after.Pages > before.Pages/2 || c.ks.Over() > over-1<<20 {
		t.Errorf("before: %+v\nafter: %+v", before, after)
	}
	c.ks.SetCompression(CompressionOff, c.db.Now())
	for id := range 8000 {
		c.read(1, id%4000)
	}
	if off := c.settle(2); off.Saved != stats.Saved {
		t.Errorf("turning compression off changed %+v to %+v", stats, off)
	}
}

func TestDictionariesAreRetiredAndFlushed(t *testing.T) {
	c := newCompressing(t, Options{Stripes: 2})
	c.write(1, 3000)
	c.settle(1)
	first := c.ks.compression.current.Load()
	for range 2 {
		c.write(2, 2990)
		c.settle(2)
	}
	if stats := c.settle(1); first.holders.Load() != 0 || stats.Values < 2990 || stats.Saved < stats.PlainBytes/2 {
		t.Errorf("after the data changed, the first dictionary has %d holders; %+v", first.holders.Load(), stats)
	}
	c.read(1, 2999)
	if c.db.FlushAll(false); c.settle(0) != (CompressionStats{}) {
		t.Errorf("after FlushAll: %+v", c.settle(0))
	}
}

func TestHotValuesAreExpandedUntilTheyCool(t *testing.T) {
	c := newCompressing(t, Options{Stripes: 1})
	c.write(1, 2000)
	c.settle(1)
	for range 3 {
		for range 100 {
			c.read(1, 7)
		}
		if c.settle(1); c.read(1, 7) {
			t.Fatal("a hot value is compressed")
		}
	}
	for i := range 10_000 {
		c.read(1, i%500)
	}
	if stats := c.settle(1); stats.HotBytes < stats.Saved/hotShare/2 || stats.HotBytes > stats.Saved/(hotShare-1) {
		t.Errorf("with more hot values than the budget allows: %+v", stats)
	}
	if stats := c.settle(4); stats.Values != 2000 {
		t.Errorf("after the reads stopped: %+v", stats)
	}
}

func TestIncompressibleValuesEarnNoCPUBudget(t *testing.T) {
	c, random, val := newCompressing(t, Options{}), rand.NewChaCha8([32]byte{}), make([]byte, 600)
	for id := range 2000 {
		_, _ = random.Read(val)
		c.db.SetString(documentKey(id), val, 0)
	}
	status := CompressUnproductive
	for status == CompressUnproductive {
		status = c.ks.CompressStep(c.db.Now() + agingInterval)
	}
	if stats := c.settle(1); status != CompressIdle || stats.Values != 0 || stats.Dictionaries != 0 {
		t.Errorf("status %d, %+v", status, stats)
	}
}

func TestCompressionBacksOffUntilValuesShrinkAgain(t *testing.T) {
	c, random, val := newCompressing(t, Options{}), rand.NewChaCha8([32]byte{}), make([]byte, 1024)
	statuses := func() map[CompressStatus]int {
		c.db.Begin(c.db.Now()+agingInterval, false)
		seen := map[CompressStatus]int{}
		for seen[CompressIdle] == 0 {
			seen[c.ks.CompressStep(c.db.Now())]++
		}
		return seen
	}
	for id := range 2*maxWasted/len(val) + 1000 {
		_, _ = random.Read(val)
		c.db.SetString(documentKey(id), val, 0)
	}
	if seen := statuses(); seen[CompressWasted] == 0 || seen[CompressUnproductive] < maxWasted/sweepBytes {
		t.Errorf("steps by status with random values: %v", seen)
	}
	c.write(1, 10_000) // these shrink only with a dictionary
	if seen := statuses(); seen[CompressProductive] == 0 || seen[CompressWasted] > maxWasted/sweepBytes {
		t.Errorf("steps by status with documents: %v", seen)
	}
}

func TestReplayRenamesAndEditsStayNearMaxMemory(t *testing.T) {
	c := newCompressing(t, Options{MaxMemory: 4 << 20})
	c.db.Begin(0, false)
	c.write(1, 10_000)
	c.db.Begin(1000, false)
	for id := range 10_000 {
		c.db.Rename(documentKey(id), documentKey(-id))
	}
	if over := c.ks.Over(); over > 0 {
		t.Errorf("%d bytes over maxmemory after a replay and renames", over)
	}
	for id := range 10_000 {
		c.db.Edit(documentKey(-id), 620)
	}
	if over := c.ks.Over(); over > 3*urgentExcess {
		t.Errorf("%d bytes over maxmemory after edits", over)
	}
}

func TestLeasedValuesAreCompressed(t *testing.T) {
	for _, n := range []int{10_000, 200_000} { // in a block and in a run
		c, key, want := newCompressing(t, Options{}), []byte("k"), document(1, 1, n)
		c.db.PutLeased(key, &value.Lease{Form: value.Filled, Fresh: 1e9}, want)
		for i, change := range []func(){
			func() {}, func() { c.db.Expire(key, 2e9) }, func() { c.db.Move(key, c.db.At(1)); c.db.Select(1) },
			func() { c.db.Edit(key, len(want)) },
		} {
			change()
			c.settle(1)
			if v, _ := c.db.Get(key); !v.Compressed() || v.Len() != len(want) || !bytes.Equal(v.Pin().Bytes(), want) {
				t.Fatalf("after change %d, a value of %d bytes is wrong or not compressed", i, n)
			}
		}
	}
}

func TestCompressedKeyspaceAgainstMaps(t *testing.T) {
	for _, mode := range []CompressionMode{CompressionOn, CompressionForced} {
		ks, db, _ := opened(t, Options{Stripes: 2, Databases: 3, Policy: "allkeys-lru"})
		ks.SetCompression(mode, 0)
		h := &history{t: t, rng: rand.New(rand.NewPCG(suite.Seed(t), 7)), ks: ks, db: db, m: newModel(3)}
		h.m.now = db.Now()
		for range 20 {
			h.rare()
			for range 5 {
				h.pass()
				for range 30 {
					h.step()
					h.double()
					ks.CompressStep(h.m.now)
				}
			}
			h.audit()
			checkCompression(t, ks)
		}
		h.empty()
	}
}

func TestSnapshotsAreUnaffectedByConcurrentCompression(t *testing.T) {
	ks, db, _ := opened(t, Options{Partitions: 1, Databases: 2})
	v := &vandal{ks, db, rand.New(rand.NewPCG(suite.Seed(t), 1))}
	churn := func() {
		var background sync.WaitGroup
		defer background.Wait()
		background.Go(func() {
			for i := range int64(200) {
				ks.CompressStep(i * 100)
				ks.Maintain(10)
			}
		})
		for i := range 60 {
			v.act()
			key := v.key()
			db.LockKey(key)
			db.SetString(key, bytes.Repeat(document(1, i/20, 200), 1+i%3), 0)
			db.Unlock()
		}
	}
	for round := range 8 {
		ks.SetCompression(CompressionOn+CompressionMode(round/4), 0)
		churn()
		want, got := present(ks), map[string]string{}
		sn, err := ks.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		if round%2 == 0 {
			sn.Close()
			sn = ks.Savepoint(0)
		}
		if churn(); sn.savepoint {
			sn.Compact()
			churn()
		}
		if round%4 >= 2 {
			db.FlushAll(false)
		}
		for r, _ := sn.Next(); r != nil; r, _ = sn.Next() {
			key, text := describe(r)
			got[key] = text
		}
		sn.Close()
		compare(t, got, want)
		checkCompression(t, ks)
	}
}
