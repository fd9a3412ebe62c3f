package keystats

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/store"
)

const recordedMemory = 16 << 20

// recorded is a keyspace that records removals, with a clock that advances at every command.
type recorded struct {
	*Reporter
	t   testing.TB
	ks  *store.Keyspace
	db  *store.DB
	now int64
}

func newRecorded(t testing.TB) *recorded {
	f := &recorded{t: t, now: 1_000_000}
	ks, err := store.Open(store.Options{
		Seed: 1, MaxMemory: recordedMemory, Policy: "allkeys-adaptive", Prefixer: Prefixer{}, Clock: func() int64 { return f.now },
	})
	if err != nil {
		t.Fatal(err)
	}
	ks.RecordRemovals(true, recordedMemory)
	f.ks, f.db = ks, ks.View()
	f.Reporter = New(Options{Keyspace: ks, Member: new(membership.Membership), Now: func() time.Time { return time.UnixMilli(f.now) }})
	t.Cleanup(func() { f.Close(); ks.Close() })
	return f
}

func (f *recorded) do(command func()) {
	f.now++
	f.db.Begin(f.now, false)
	f.db.LockAll()
	defer f.db.Unlock()
	command()
}

func (f *recorded) set(key string) { f.do(func() { f.db.SetString([]byte(key), []byte("v"), 0) }) }
func (f *recorded) del(key string) { f.do(func() { f.db.Delete([]byte(key)) }) }

func (f *recorded) churn(n int, format string) {
	for i := range n {
		key := fmt.Sprintf(format, i)
		f.set(key)
		f.del(key)
	}
}

func (f *recorded) expect(key string, want ...string) *activity.Explanation {
	f.t.Helper()
	x, err := f.Explain(0, []byte(key), func(string) bool { return true })
	if err != nil {
		f.t.Fatal(err)
	}
	for _, part := range want {
		part, absent := strings.CutPrefix(part, "!")
		if strings.Contains(fmt.Sprint(x.Facts), part) == absent {
			f.t.Errorf("%s: got %v, want %q", key, x.Facts, want)
		}
	}
	return x
}

func TestExplainReportsTheLastRemoval(t *testing.T) {
	f := newRecorded(t)
	f.expect("k", "no record", "go back to")
	f.set("k")
	f.expect("k", "exists", "string of length 1", "TTL none", "yes, under the policy allkeys-adaptive")
	f.del("k")
	f.expect("k", "deleted")
	deadline := f.now + 10
	f.do(func() { f.db.SetString([]byte("k"), nil, deadline) })
	f.now += 5000
	f.expect("k", "expired")
	f.ks.ExpireStep(f.now, 1000)
	if x := f.expect("k", "expired"); x.Record.Last.Time != deadline {
		t.Errorf("expired at %d, want %d", x.Record.Last.Time, deadline)
	}
	f.set("k")
	f.ks.EvictIf(f.now, func() bool { return true })
	f.expect("k", "evicted for maxmemory")
	f.set("k")
	f.do(func() { f.db.Rename([]byte("k"), []byte("other")) })
	f.expect("k", "renamed")
	f.db.Select(1)
	f.set("k")
	f.del("k")
	f.expect("k", "renamed", "!deleted")
}

func TestExplainReportsAnEvictionWithATagSet(t *testing.T) {
	f := newRecorded(t)
	f.set("page")
	f.do(func() {
		f.db.SetEvictionCause(store.CauseCutoff)
		f.db.Evicted([]byte("page"))
	})
	x := f.expect("page", "evicted together with a tag set or counter", "!maxmemory")
	if r := x.Record.Last; r.Cause != "evicted" || !r.Cutoff {
		t.Errorf("got %+v, want an eviction by a cutoff", r)
	}
}

func TestExplainNamesWhatProtectsAKey(t *testing.T) {
	f := newRecorded(t)
	if err := f.ks.SetPolicy(retention.ValuesOnly); err != nil {
		t.Fatal(err)
	}
	f.set("text")
	f.do(func() {
		f.db.SetString([]byte("counter"), []byte("42"), 0)
		f.db.SetString([]byte("limiter"), []byte("42"), f.now+60_000)
	})
	f.expect("text", "evictable yes")
	f.expect("limiter", "evictable yes")
	f.expect("counter", "no, because it is an integer without a TTL")

	integers := int64(0)
	for _, class := range f.classify(0, nil) {
		if class.Integer {
			integers += class.Keys
		}
	}
	if integers != 2 {
		t.Errorf("the census has %d integers, want 2", integers)
	}

	f.ks.SetMaxMemory(0)
	f.expect("text", "no, because there is no memory limit")
}

func TestExplainNamesACacheReset(t *testing.T) {
	const resetAt, reset, intact, closed = 3_600_000, 1, 2, 3
	founders := make([]meta.Replica, 1)
	s := &meta.State{Cache: meta.Cache{First: 1}, Partitions: []*meta.Partition{
		{}, {Cache: true, Founders: founders, ResetAt: resetAt}, {Cache: true, Founders: founders}, {Cache: true, ResetAt: 1000},
	}}
	removed := func(r activity.Removal) *activity.KeyRecords { return &activity.KeyRecords{Last: &r} }

	for _, c := range []struct {
		partition int
		state     string
		record    *activity.KeyRecords
		want      string // empty if no reset may be named
	}{
		{reset, missing, &activity.KeyRecords{}, "cause cache partition 1 was reset at 1970-01-01 01:00:00 UTC"},
		{reset, missing, nil, "cause cache partition 1 was reset"},
		{reset, missing, removed(activity.Removal{Cause: "deleted", Time: resetAt + 1}), ""},
		{reset, unknown, nil, ""},
		{closed, unknown, nil, "missing} {cause cache partition 3 was reset"},
		{intact, missing, &activity.KeyRecords{}, ""},
		{intact, missing, removed(activity.Removal{Cutoff: true, Time: resetAt + 5000}), "earlier cache partition 1, which may have held"},
		{intact, missing, removed(activity.Removal{Cutoff: true, Time: 2 * resetAt}), ""},
	} {
		x := &activity.Explanation{State: c.state, Record: c.record}
		noteReset(x, s, c.partition)
		if got := fmt.Sprint(describe(x, false)); !strings.Contains(got, c.want) || strings.Contains(got, "reset") != (c.want != "") {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestExplainDoesNotClaimThatAFlushedKeyExisted(t *testing.T) {
	f := newRecorded(t)
	f.set("k")
	f.do(func() { f.db.Flush(false) })
	f.expect("k", "cause flushed", "!if it existed")
	f.churn(1, "old:%d")
	for i := range 100 {
		f.set(fmt.Sprint("many:", i))
	}
	f.do(func() { f.db.FlushAll(false) })
	f.expect("never", "flushed", "if it existed then")
	f.expect("old:0", "if it existed then", "earlier deleted")
	f.churn(1, "old:%d")
	f.expect("old:0", "cause deleted", "!flushed")
	f.do(func() { f.db.Swap(0, 1) })
	f.expect("old:0", "swapped")
	f.churn(10_000, "old:%d")
	f.expect("old:0", "cause no record", "earlier the database was swapped", "go back to")
}

func TestBusyPrefixKeepsTheRecordsOfOthers(t *testing.T) {
	f := newRecorded(t)
	if n := f.ks.RemovalBytes(); n != 0 {
		t.Errorf("%d bytes before the first record", n)
	}
	f.churn(10_000, "app:cache:%d")
	began := f.now
	f.churn(100, "app:session:%d")
	f.churn(10_000, "app:cache:1%04d")
	for i := range 10_000 { // each key has a prefix of its own
		f.churn(1, "user:"+strings.Map(func(c rune) rune { return c - '0' + 'a' }, strconv.Itoa(i))+":%d")
	}
	for i := range 100 {
		f.expect(fmt.Sprint("app:session:", i), "deleted")
	}
	if x := f.expect("app:cache:0", "no record"); x.Record.Since <= began {
		t.Errorf("the records of the busy prefix claim to go back to %d", x.Record.Since)
	}
	if n := f.ks.RemovalBytes(); n > recordedMemory/200 || n < recordedMemory/400 {
		t.Errorf("the records use %d of %d bytes", n, recordedMemory)
	}
	f.ks.RecordRemovals(true, recordedMemory/2)
	f.churn(10_000, "app:cache:%d")
	if n := f.ks.RemovalBytes(); n > recordedMemory/400 {
		t.Errorf("the records use %d bytes under half the limit", n)
	}
}

func TestRollbackCancelsRecords(t *testing.T) {
	f := newRecorded(t)
	f.churn(1, "k:committed%d")
	savepoint := f.ks.Savepoint(0)
	f.churn(1, "k:new%d")
	f.set("k:committed0")
	f.do(func() { f.db.Rename([]byte("k:committed0"), []byte("k:x")) })
	if !savepoint.RollBack() {
		t.Fatal("no rollback")
	}
	savepoint.Close()
	f.expect("k:new0", "no record")
	f.expect("k:committed0", "deleted")
}

func TestGapDiscardsOlderRecords(t *testing.T) {
	f := newRecorded(t)
	f.churn(1, "k:%d")
	f.ks.RecordRemovals(false, recordedMemory)
	f.churn(1, "k:%d")
	if f.expect("k:0", "removal-records is off"); f.ks.RemovalBytes() != 0 {
		t.Error("the records are still allocated")
	}
	f.ks.RecordRemovals(true, recordedMemory)
	f.expect("k:0", "no record")
	f.churn(1, "k:%d")
	f.ks.Clear(0) // as before a resync
	if x := f.expect("k:0", "no record"); x.Record.Since != f.now {
		t.Errorf("the records go back to %d, want %d", x.Record.Since, f.now)
	}
}

func TestLaggingReplicaDoesNotAnswer(t *testing.T) {
	old := &activity.KeyRecords{Since: 1, Last: &activity.Removal{Cause: "deleted", Time: 10}}
	leader := &testimony{State: missing, Applied: 90, Record: &activity.KeyRecords{Since: 50}}
	for applied, want := range map[int64]*activity.KeyRecords{49: leader.Record, 50: old} {
		if got := bestRecords([]*testimony{leader, {State: missing, Applied: applied, Record: old}}); got != want {
			t.Errorf("a replica at time %d: got %+v", applied, got)
		}
	}
}

func TestRecordsFromBeforeAMoveCountOnlyWithoutAGap(t *testing.T) {
	type records = activity.KeyRecords
	at := func(ms int64) *activity.Removal { return &activity.Removal{Time: ms} }
	deleted, expired, early, late := at(20), at(60), at(15), at(70)
	const movedBy = 50
	for name, c := range map[string]struct {
		current records
		former  *records
		want    records
	}{
		"no former replica": {records{Since: 1}, nil, records{Since: movedBy}},
		"former resynced":   {records{Since: 1}, &records{Since: 80}, records{Since: movedBy}},
		"removed before":    {records{Since: 1}, &records{Since: 5, Last: deleted}, records{Since: 5, Last: deleted}},
		"removed again":     {records{Since: 1, Last: expired}, &records{Since: 5, Last: deleted}, records{Since: 5, Last: expired}},
		"gap":               {records{Since: 65}, &records{Since: 5, Last: deleted}, records{Since: 65}},
		"earlier flush":     {records{Since: 1, Database: early}, &records{Since: 5, Last: deleted}, records{Since: 5, Last: deleted}},
		"later flush":       {records{Since: 1, Database: late}, &records{Since: 5, Last: deleted}, records{Since: 5, Last: deleted, Database: late}},
		"flushed before":    {records{Since: 1}, &records{Since: 5, Database: early}, records{Since: 5, Database: early}},
	} {
		if got := acrossMove(&c.current, c.former, movedBy); *got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

// BenchmarkRemovalRecords alternates between writes to a full keyspace with and without records. Every write evicts a key.
func BenchmarkRemovalRecords(b *testing.B) {
	const batch = 50 // short enough that the median batch is not preempted
	var spaces [2]*recorded
	var key []byte
	value, n := make([]byte, 100), int64(1e9)
	write := func(f *recorded, count int) time.Duration {
		began, over := time.Now(), func() bool { return f.ks.Over() > 0 }
		for range count {
			n++
			key = strconv.AppendInt(append(key[:0], "cache:"...), n, 10)
			f.db.Begin(f.now, false)
			f.db.LockKey(key)
			f.db.SetString(key, value, 0)
			f.db.Unlock()
			for over() && f.ks.EvictIf(f.now, over) {
			}
		}
		return time.Since(began)
	}
	for i := range spaces {
		spaces[i] = newRecorded(b)
		spaces[i].ks.RecordRemovals(i == 1, recordedMemory)
		write(spaces[i], 300_000)
	}
	var times [2][]time.Duration
	for b.Loop() {
		for i, f := range spaces {
			times[i] = append(times[i], write(f, batch))
		}
	}
	for i, unit := range []string{"ns/write-off", "ns/write-on"} {
		slices.Sort(times[i])
		b.ReportMetric(float64(times[i][len(times[i])/2])/batch, unit)
	}
}
