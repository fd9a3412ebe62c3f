package engine

import (
	"container/list"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/dedup"
	"github.com/cachedserver/cached/server/store"
)

// Waiting calls. A blocking call that finds nothing becomes a Waiter, queued
// under each key that it watches while their stripes are still locked. A call
// that changes such a key runs the queue again before it lets go of its locks:
// what it brought is taken by those who came first, within the same entry, and no
// wake-up is lost.
//
// Order of locks: stripes, a waiter, a shard of the table. Nobody who holds a
// waiter or a shard takes a stripe.

// Waiter is a call that waits. Its owner attaches itself to be told of the end,
// and may cancel.
type Waiter struct {
	engine *Engine
	call   Call
	db     int
	wait   command.Wait
	wide   bool // running it takes more stripes than that of one key
	out    protocol.Writer

	mu   sync.Mutex
	over bool   // guarded by mu; served or cancelled: nobody runs it again
	done func() // guarded by mu
	when func(again int64)

	arrival uint64  // its rank in the queues
	places  []place // in the queues; set before it can be found
}

// place is where a waiter stands in a key's queue.
type place struct {
	key  string
	spot *list.Element // guarded by the shard; nil: not queued
}

// Attach has done called once when the call was served, at once if it already
// was. done runs under stripe locks: it must not wait.
func (w *Waiter) Attach(done func()) {
	w.mu.Lock()
	over := w.over
	w.done = done
	w.mu.Unlock()
	if over {
		done()
	}
}

// OnAgain has when called at each change of Again, under stripe locks: it must not wait,
// nor ask the waiter anything.
func (w *Waiter) OnAgain(when func(again int64)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.when = when
}

// Cancel ends the wait unserved. False: the call was served or cancelled before.
func (w *Waiter) Cancel() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.over {
		return false
	}
	w.finish()
	return true
}

// Reinstate returns a served waiter to its place in the queues, because the write that served it will be rolled back.
// No call may change its keys meanwhile. It calls register before Cancel can succeed; register must not lock the waiter.
func (w *Waiter) Reinstate(register func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	register()
	w.over = false
	w.engine.hearing.waiting.Add(1)
	w.engine.waiters.enter(w)
}

// Arrival returns a number that is higher for a waiter that arrived later.
func (w *Waiter) Arrival() uint64 { return w.arrival }

// Abandon is Cancel for whoever wants no answer.
func (w *Waiter) Abandon() { w.Cancel() }

// Complete writes the reply of a call that was served, or that of one that found nothing, as
// Inflight does.
func (w *Waiter) Complete(out *protocol.Writer, each func(i int, out *protocol.Writer, mark int)) {
	mark := out.Mark()
	if w.out.Empty() {
		out.NullArray()
	} else {
		w.out.MoveTo(out)
	}
	each(0, out, mark)
}

// Popped describes the pop of a call that was served.
func (w *Waiter) Popped() command.Popped { return w.call.Popped }

// Till is when the wait is to be cancelled, in ms since the epoch; 0: never.
func (w *Waiter) Till() int64 { return w.wait.Till }

// Again is when RunAgain is to be called, in ms since the epoch; 0: not at all.
func (w *Waiter) Again() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.wait.Again
}

// Call is what waits; after it was served its reply is in Out.
func (w *Waiter) Call() *Call { return &w.call }

// Out holds the reply of a call that was served.
func (w *Waiter) Out() *protocol.Writer { return &w.out }

// newWaiter makes a waiter of a call that asked to wait.
func newWaiter(e *Engine, c *Call) *Waiter {
	args := c.Args
	if c.Wait.Args != nil {
		args = c.Wait.Args
	}
	w := &Waiter{engine: e, db: c.DB.Index(), wait: *c.Wait, arrival: e.waiters.arrivals.Add(1)}
	w.call = Call{Call: command.Call{Cmd: c.Cmd, Args: copyArgs(args), Settings: c.Settings, NoTouch: c.NoTouch, Rand: c.Rand, Out: &w.out}, Caller: command.Caller{Origin: c.Origin, Node: c.Node, Tracked: c.Tracked}}
	w.wait.Args = nil
	w.out.SetProto(c.Out.Proto())
	seen := make(map[string]bool)
	for _, key := range c.Wait.Keys {
		if k := string(key); !seen[k] {
			seen[k] = true
			w.places = append(w.places, place{key: k})
		}
	}
	for _, key := range c.Cmd.KeysOf(args, nil) {
		seen[string(key)] = true
	}
	w.wide = len(seen) > 1
	return w
}

func copyArgs(args [][]byte) [][]byte {
	out := make([][]byte, len(args))
	for i, a := range args {
		out[i] = append([]byte(nil), a...)
	}
	return out
}

// waitShards is how many locks the table has.
const waitShards = 64

// waiters are the queues of all keys that somebody waits for.
type waiters struct {
	shards   [waitShards]waitShard
	replies  dedup.Recent
	arrivals atomic.Uint64
}

type waitShard struct {
	mu     sync.Mutex
	queues map[string]*queue // guarded by mu; none is empty
	gone   int               // guarded by mu; queues whose gone is not 0
	_      [40]byte
}

// queue is who waits for one key, in order of arrival.
type queue struct {
	list.List // of *Waiter

	kinds [store.None + 1]int // how many wait for each kind of value
	gone  int                 // how many want to know when the key goes, too
	wide  int                 // how many take other stripes
}

// insert adds a waiter in order of arrival.
func (q *queue) insert(w *Waiter) *list.Element {
	for e := q.Back(); e != nil; e = e.Prev() {
		if e.Value.(*Waiter).arrival < w.arrival {
			return q.InsertAfter(w, e)
		}
	}
	return q.PushFront(w)
}

// count records that a waiter enters (n is 1) or leaves (-1) a queue of the shard.
func (s *waitShard) count(q *queue, w *Waiter, n int) {
	q.kinds[w.wait.Kind] += n
	if w.wait.Gone {
		s.gone += min(q.gone+n, 1) - min(q.gone, 1)
		q.gone += n
	}
	if w.wide {
		q.wide += n
	}
}

func (t *waiters) shard(key []byte) *waitShard {
	return &t.shards[xxhash.Sum64(key)%waitShards]
}

// enter queues a waiter under its keys.
func (t *waiters) enter(w *Waiter) {
	for i := range w.places {
		p := &w.places[i]
		s := t.shard([]byte(p.key))
		s.mu.Lock()
		q := s.queues[p.key]
		if q == nil {
			if s.queues == nil {
				s.queues = make(map[string]*queue)
			}
			q = new(queue)
			s.queues[p.key] = q
		}
		p.spot = q.insert(w)
		s.count(q, w, 1)
		s.mu.Unlock()
	}
}

// leave takes a waiter out of all queues.
func (t *waiters) leave(w *Waiter) {
	for i := range w.places {
		p := &w.places[i]
		s := t.shard([]byte(p.key))
		s.mu.Lock()
		if q := s.queues[p.key]; q != nil && p.spot != nil {
			q.Remove(p.spot)
			s.count(q, w, -1)
			if q.Len() == 0 {
				delete(s.queues, p.key)
			}
		}
		p.spot = nil
		s.mu.Unlock()
	}
}

// next returns who has waited longest for a key, or, given one, who came after
// him; the first again if he has left. nil, too, when none of them can be served
// by what the key holds.
func (t *waiters) next(key []byte, at *Waiter, holds store.Kind) *Waiter {
	s := t.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.queues[string(key)]
	if q == nil || q.kinds[holds] == 0 && q.gone == 0 {
		return nil
	}
	next := q.Front()
	if at != nil {
		for i := range at.places {
			if p := &at.places[i]; p.key == string(key) && p.spot != nil {
				next = p.spot.Next()
			}
		}
	}
	if next == nil {
		return nil
	}
	return next.Value.(*Waiter)
}

// wide tells whether one who waits for a key needs other stripes to be served.
func (t *waiters) wide(key []byte) bool {
	s := t.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.queues[string(key)]
	return q != nil && q.wide > 0
}

// waited tells whether anybody waits for a key.
func (t *waiters) waited(key []byte) bool {
	s := t.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.queues[string(key)] != nil
}

// all are the keys that anybody waits for.
func (t *waiters) all() (keys []readyKey) {
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		// order: sorted by name below.
		for key, q := range s.queues {
			for e := q.Front(); e != nil; e = e.Next() {
				keys = append(keys, readyKey{e.Value.(*Waiter).db, key})
			}
		}
		s.mu.Unlock()
	}
	slices.SortFunc(keys, func(a, b readyKey) int { return strings.Compare(a.key, b.key) })
	return slices.Compact(keys)
}

// WaitedKeys is how many keys are waited for, and how many of them by someone who
// wants to know when they go.
func (e *Engine) WaitedKeys() (keys, gone int) {
	for i := range e.waiters.shards {
		s := &e.waiters.shards[i]
		s.mu.Lock()
		keys += len(s.queues)
		gone += s.gone
		s.mu.Unlock()
	}
	return keys, gone
}

// readyKey is a key that those who wait for it should look at.
type readyKey struct {
	db  int
	key string
}

// readyKeys are those that a call has changed, in order.
type readyKeys struct {
	list  []readyKey
	spare []byte  // a buffer for the next reply; see shareReply
	batch *[]byte // what the journal keeps of a batch; nil: no batch
}

// note adds the keys of an event that somebody waits for.
func (t *waiters) note(ev *command.Event, ready *readyKeys) {
	if ready == nil {
		return
	}
	if ev.Key == nil {
		t.noteWhole(ev, ready)
		return
	}
	if ev.Class&^command.NotifyAside != 0 && t.waited(ev.Key) {
		ready.add(readyKey{ev.DB, string(ev.Key)})
	}
}

// noteWhole adds all keys that anybody waits for: a database has changed.
func (t *waiters) noteWhole(ev *command.Event, ready *readyKeys) {
	for _, w := range t.all() {
		if ev.DB < 0 || w.db == ev.DB {
			ready.add(w)
		}
	}
}

func (r *readyKeys) add(k readyKey) {
	if n := len(r.list); n == 0 || r.list[n-1] != k {
		r.list = append(r.list, k)
	}
}

// addWaiter makes a waiter of a call that found nothing.
func (e *Engine) addWaiter(c *Call) {
	w := newWaiter(e, c)
	e.hearing.waiting.Add(1)
	e.waiters.enter(w)
	c.Ticket = w
}

// widen takes all stripes for a write that could serve a waiter who needs others
// than the call's own. Who waits cannot begin to meanwhile, since that takes the
// stripe, too, but it may between the two locks: all is always enough.
func (e *Engine) widen(c *Call) {
	if i := c.Cmd.OneKey(); i != 0 {
		if e.waiters.wide(c.Args[i]) {
			lockRest(c.DB)
		}
		return
	}
	if c.Cmd.Is(command.AtOnce) {
		return // it has them all
	}
	for _, key := range c.Keys {
		if e.waiters.wide(key) {
			lockRest(c.DB)
			return
		}
	}
}

func lockRest(db *store.DB) {
	db.Unlock()
	db.LockAll()
}

// serve runs again, in order of arrival, what waits for the ready keys, until
// they have nothing to give. All stripes that this takes are locked.
func (e *Engine) serve(db *store.DB, now int64, ready *readyKeys) {
	home := db.Index()
	for i := 0; i < len(ready.list); i++ { // grows
		e.serveKey(db, now, ready.list[i], ready)
	}
	db.Select(home)
}

func (e *Engine) serveKey(db *store.DB, now int64, r readyKey, ready *readyKeys) {
	key := []byte(r.key)
	if p := db.Partition(); p >= 0 && e.ks.Layout().In(r.db).Of(key) != p {
		return // a flush or swap lists the keys of all partitions, but only p is locked
	}
	db.Select(r.db)
	for w := e.waiters.next(key, nil, kindAt(db, key)); w != nil; w = e.waiters.next(key, w, kindAt(db, key)) {
		e.serveOne(db, now, w, key, ready)
		db.Select(r.db)
	}
}

// kindAt is what a key holds.
func kindAt(db *store.DB, key []byte) store.Kind {
	if v, found := db.Peek(key); found {
		return v.Kind()
	}
	return store.None
}

// serveOne runs one waiter again, if the key may have something for it.
func (e *Engine) serveOne(db *store.DB, now int64, w *Waiter, key []byte, ready *readyKeys) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.over || w.db != db.Index() || kindAt(db, key) != w.wait.Kind && !w.wait.Gone {
		return
	}
	c := &w.call
	c.DB, c.Now = db, now
	w.out.Reset(ready.spare)
	ready.spare = nil
	e.within(c, ready)
	c.DB = nil
	if c.Wait != nil {
		if again := c.Wait.Again; again != w.wait.Again {
			w.wait.Again = again
			if w.when != nil {
				w.when(again)
			}
		}
		c.Wait = nil
		w.out.Reset(nil)
		return
	}
	ready.spare = w.shareReply()
	w.finish()
	if w.done != nil {
		w.done()
	}
}

// shareReply makes equal replies use the same memory, and returns a buffer that this has freed. It skips pops,
// whose replies differ.
func (w *Waiter) shareReply() (spare []byte) {
	const minSize = 1 << 10
	reply, plain := w.out.Bytes()
	if !plain || len(reply) < minSize || w.wait.Kind == store.List || w.wait.Kind == store.ZSet {
		return nil
	}
	shared, found := w.engine.waiters.replies.Share(reply)
	w.out.Reset(nil)
	if dedup.Write(&w.out, shared); !found {
		return nil
	}
	return reply
}

// RunAgain runs a waiting call again, since what it waits for ends by now. True: it
// was served; else Again tells when to do so next.
func (e *Engine) RunAgain(w *Waiter, now int64) (served bool) {
	db := e.ks.View()
	db.Select(w.db)
	if keys := w.call.Cmd.KeysOf(w.call.Args, nil); len(keys) == 1 && !e.waiters.wide(keys[0]) {
		db.LockKey(keys[0])
	} else {
		db.LockAll()
	}
	defer db.Unlock()
	e.again(db, w, now, new(readyKeys))
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.over
}

// again runs a waiting call again. Its stripes are locked.
func (e *Engine) again(db *store.DB, w *Waiter, now int64, ready *readyKeys) {
	home := db.Index()
	db.Select(w.db)
	key := []byte(w.places[0].key)
	if first := e.waiters.next(key, nil, kindAt(db, key)); first != nil && first != w {
		e.serveOne(db, now, first, key, ready) // he came before, and his time is as near
	}
	e.serveOne(db, now, w, key, ready)
	if len(ready.list) > 0 {
		e.serve(db, now, ready)
	}
	db.Select(home)
}

// finish takes the waiter off the table. Called with mu held.
func (w *Waiter) finish() {
	w.over = true
	w.engine.waiters.leave(w)
	w.engine.hearing.waiting.Add(-1)
}
