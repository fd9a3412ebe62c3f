package readthrough

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestReadsShowWhatWasInvalidated has writers and readers race: no linearizable read is
// older than the last invalidation acknowledged before it, near caches keep their bound,
// and in the end every cache shows the database. The short form has a node killed and
// writers die at once.
func TestReadsShowWhatWasInvalidated(t *testing.T) {
	suite.Long(t)
	alongside(t)
	if suite.RunsAlone(t) {
		return
	}
	d := lasts(t)
	if d == 0 {
		newRace(t, "race", true, true).run(4 * time.Second)
		return
	}
	for name, with := range map[string]struct{ crashes, kills bool }{
		"alone": {}, "writers die": {crashes: true}, "a node is killed": {kills: true}, "both": {true, true},
	} {
		t.Run(name, func(t *testing.T) { newRace(t, name, with.crashes, with.kills).run(d) })
	}
}

const (
	rows      = 16
	nearBound = 300 * time.Millisecond
	outboxAge = 100 * time.Millisecond // given to who wrote a row of it
)

// database is the truth: versions of rows, and an outbox of what caches have not surely
// been told.
type database struct {
	rows   [rows]atomic.Int64
	mu     sync.Mutex
	outbox map[int64]owed // guarded by mu
	next   int64          // guarded by mu
}

type owed struct {
	row     int
	version int64
	since   time.Time
}

// commit changes a row and writes to the outbox, both or neither.
func (d *database) commit(row int) (id, version int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.next++
	version = d.rows[row].Add(1)
	d.outbox[d.next] = owed{row, version, time.Now()}
	return d.next, version
}

func (d *database) cleaned(id int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.outbox, id)
}

func (d *database) due() map[int64]owed {
	d.mu.Lock()
	defer d.mu.Unlock()
	due := map[int64]owed{}
	for id, o := range d.outbox {
		if time.Since(o.since) >= outboxAge {
			due[id] = o
		}
	}
	return due
}

// ledger is which version of a row was acknowledged as invalidated when.
type ledger struct {
	mu    sync.Mutex
	least [rows]int64               // guarded by mu
	since [rows]map[int64]time.Time // guarded by mu
}

func (l *ledger) ack(row int, version int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.least[row] = max(l.least[row], version)
	if l.since[row] == nil {
		l.since[row] = map[int64]time.Time{}
	}
	l.since[row][version] = time.Now()
}

func (l *ledger) leastOf(row int) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.least[row]
}

// stale tells for how long a version had been out of date when a read began.
func (l *ledger) stale(row int, version int64, began time.Time) (longest time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for v, at := range l.since[row] { // order: the longest
		if v > version {
			longest = max(longest, began.Sub(at))
		}
	}
	return longest
}

// race is writers, readers, and who sees to the outbox.
type race struct {
	t       *testing.T
	cl      *cachetest.Cluster
	db      database
	acked   ledger
	plain   []*client.Cache[int64]
	near    []*client.Cache[int64]
	url     string
	crashes bool // writers die between commit and invalidation
	kills   bool // a node is killed

	reads, nearHits, writes, crashed, repaired, failed atomic.Int64
	nearLongest                                        atomic.Int64 // ns
	faults                                             sync.Map     // text of errors: how many, *atomic.Int64
}

func newRace(t *testing.T, name string, crashes, kills bool) *race {
	cl := cachetest.NewCluster(t, 3)
	r := &race{t: t, cl: cl, url: cl.URL(), crashes: crashes, kills: kills, db: database{outbox: map[int64]owed{}}}
	p := client.Policy{TTL: time.Hour, LockTTL: time.Second, HoldTTL: 2 * time.Second, OnDown: client.Fail()}
	near := p
	near.Near = true
	timeouts := client.WithTimeouts(time.Second, 2*time.Second)
	for _, routing := range []client.Routing{client.Single, client.Cluster, client.Single} {
		c := cl.Client(timeouts, client.WithRouting(routing), client.WithNearCache(1<<20, nearBound))
		r.plain = append(r.plain, client.NewCache(c, name, client.JSON[int64](), p))
		r.near = append(r.near, client.NewCache(c, name, client.JSON[int64](), near))
	}
	return r
}

func tagOf(row int) string { return fmt.Sprint("row", row) }

// run races until the time is over, and then holds that nothing stays stale.
func (r *race) run(d time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	began := time.Now()
	var wg sync.WaitGroup
	loop := func(step func(n int) error) {
		wg.Go(func() {
			for n := 0; ctx.Err() == nil || !r.enough() && time.Since(began) < d+5*time.Minute; n++ {
				r.allow(step(n))
				time.Sleep(time.Duration(rand.IntN(1000)) * time.Microsecond)
			}
		})
	}
	for w := range 2 { // a row has one writer
		loop(func(n int) error { return r.write((n*2+w)%rows, n) })
	}
	for range 4 {
		loop(func(int) error { return r.read(r.plain[rand.IntN(len(r.plain))], rand.IntN(rows)) })
		loop(func(int) error { return r.readNear(r.near[rand.IntN(len(r.near))], rand.IntN(rows)) })
	}
	repair, stop := context.WithCancel(context.Background())
	var repairer sync.WaitGroup
	repairer.Go(func() { r.repair(repair) })
	if r.kills {
		r.killNodes(d)
	}
	wg.Wait()
	r.settle()
	stop()
	repairer.Wait()
	r.t.Logf("%v: %d reads, %d writes, %d of them died before they invalidated, %d repaired from the outbox; %d near hits, at most %v out of date; %d calls failed",
		d, r.reads.Load(), r.writes.Load(), r.crashed.Load(), r.repaired.Load(), r.nearHits.Load(),
		time.Duration(r.nearLongest.Load()).Round(100*time.Microsecond), r.failed.Load())
	r.faults.Range(func(text, n any) bool {
		r.t.Logf("%6d x %s", n.(*atomic.Int64).Load(), text)
		return true
	})
	if !r.enough() {
		r.t.Error("that proves little")
	}
}

// enough tells whether the race has shown anything. It goes on until it has, whatever the
// machine's speed, but not for more than five minutes longer.
func (r *race) enough() bool {
	return r.reads.Load() >= 100 && r.writes.Load() >= 50 && r.nearHits.Load() >= 20 && (!r.crashes || r.crashed.Load() > 0)
}

// killNodes kills a node in the middle, which comes back without its values at another
// address, and in the long form then another one: not the first, which all clients know.
func (r *race) killNodes(d time.Duration) {
	victims := []int{1, 2}
	if d < 20*time.Second {
		victims = victims[:1]
	}
	for _, victim := range victims {
		time.Sleep(d / 5)
		r.cl.Kill(victim)
		time.Sleep(d / 6)
		r.cl.Restart(victim)
	}
}

// allow lets calls fail for what the cache is in, and nothing else.
func (r *race) allow(err error) {
	if err == nil {
		return
	}
	r.failed.Add(1)
	n, _ := r.faults.LoadOrStore(err.Error(), new(atomic.Int64))
	n.(*atomic.Int64).Add(1)
	if !client.IsDown(err) && !errors.Is(err, client.ErrInvalidate) && !errors.Is(err, errDied) {
		r.t.Error(err)
	}
	time.Sleep(5 * time.Millisecond)
}

var errDied = errors.New("the writer died")

// write changes a row. What is not surely invalidated stays in the outbox.
func (r *race) write(row, n int) error {
	r.writes.Add(1)
	k := r.plain[rand.IntN(len(r.plain))]
	var id, version int64
	dies := r.crashes && n%10 == 9
	var c *client.Client
	if dies {
		var err error
		if c, err = client.Dial(context.Background(), r.url, client.WithRouting(client.Single)); err != nil {
			return nil // it died before
		}
		defer c.Close()
		k = client.NewCache(c, k.Name(), client.JSON[int64](), client.Policy{HoldTTL: 2 * time.Second})
	}
	var tags []string
	if n%3 == 0 {
		tags = []string{tagOf(row)}
	}
	err := k.Update(context.Background(), fmt.Sprint(row), func(context.Context) error {
		time.Sleep(time.Duration(rand.IntN(300)) * time.Microsecond)
		id, version = r.db.commit(row)
		if dies {
			r.crashed.Add(1)
			c.Close() // from here on the server hears nothing of it
			return errDied
		}
		return nil
	}, tags...)
	if err == nil {
		r.acked.ack(row, version)
		r.db.cleaned(id)
	}
	return err
}

// repair invalidates what has been in the outbox for a while.
func (r *race) repair(ctx context.Context) {
	for ctx.Err() == nil {
		for id, o := range r.db.due() {
			err := r.plain[0].Invalidate(context.Background(), fmt.Sprint(o.row))
			if err != nil {
				break // the next round tries again
			}
			r.acked.ack(o.row, o.version)
			r.db.cleaned(id)
			r.repaired.Add(1)
		}
		time.Sleep(outboxAge / 4)
	}
}

func (r *race) load(row int) client.Loader[int64] {
	return func(context.Context) (client.Loaded[int64], error) {
		v := r.db.rows[row].Load()
		time.Sleep(time.Duration(rand.IntN(1500)) * time.Microsecond) // the answer is slow
		return client.Loaded[int64]{Value: v, Tags: []string{tagOf(row)}}, nil
	}
}

// read is linearizable: it shows what was acknowledged before it began.
func (r *race) read(k *client.Cache[int64], row int) error {
	least := r.acked.leastOf(row)
	v, meta, err := k.GetOrLoad(context.Background(), fmt.Sprint(row), r.load(row))
	if err != nil {
		return err
	}
	if v < least {
		r.t.Errorf("row %d: read %d (%v), though %d was acknowledged before", row, v, meta.Source, least)
	}
	r.reads.Add(1)
	return nil
}

// readNear may be late, by the bound at most.
func (r *race) readNear(k *client.Cache[int64], row int) error {
	began := time.Now()
	v, meta, err := k.GetOrLoad(context.Background(), fmt.Sprint(row), r.load(row))
	if err != nil {
		return err
	}
	if meta.Source == client.FromNear {
		r.nearHits.Add(1)
	}
	d := r.acked.stale(row, v, began)
	if d > nearBound {
		r.t.Errorf("row %d: read %d (%v), %v out of date, the bound being %v", row, v, meta.Source, d, nearBound)
	}
	for old := r.nearLongest.Load(); int64(d) > old && !r.nearLongest.CompareAndSwap(old, int64(d)); old = r.nearLongest.Load() {
	}
	return nil
}

// settle waits until the outbox is empty; then every cache shows the database.
func (r *race) settle() {
	for end := time.Now().Add(2 * time.Minute); len(r.db.all()) > 0; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			r.t.Errorf("%d rows of the outbox are never seen to", len(r.db.all()))
			return
		}
	}
	time.Sleep(nearBound)
	for row := range rows {
		for _, k := range append(r.plain[:len(r.plain):len(r.plain)], r.near...) {
			v, _, err := k.GetOrLoad(context.Background(), fmt.Sprint(row), r.load(row))
			for end := time.Now().Add(time.Minute); err != nil && time.Now().Before(end); { // a busy machine
				v, _, err = k.GetOrLoad(context.Background(), fmt.Sprint(row), r.load(row))
			}
			if err != nil || v != r.db.rows[row].Load() {
				r.t.Errorf("row %d: %d for good, the database has %d: %v", row, v, r.db.rows[row].Load(), err)
			}
		}
	}
}

func (d *database) all() map[int64]owed {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := map[int64]owed{}
	for id, o := range d.outbox {
		all[id] = o
	}
	return all
}
