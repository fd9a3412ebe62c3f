package client

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"
)

// flights are the loads under way in this process, at most one that may be
// joined for each id.
type flights[T any] struct {
	seed     maphash.Seed
	shards   [flightShards]flightShard[T]
	unshared [1024]atomic.Int32 // callers that ask alone, by the hash of their id
}

const flightShards = 64

type flightShard[T any] struct {
	mu      sync.Mutex // guards joined and begun of its flights, too
	m       map[string]*flight[T]
	loading atomic.Bool          // m is not empty
	asking  map[string]*round[T] // ids with a shared request under way, and who waits for the next; nil: nobody
}

// set makes f the flight of an id; nil: it has none. It must be called with mu held.
func (s *flightShard[T]) set(id string, f *flight[T]) {
	if f == nil {
		delete(s.m, id)
	} else {
		s.m[id] = f
	}
	s.loading.Store(len(s.m) > 0)
}

// flight is one load, or one wait for another process's, and those who wait for
// what it brings.
//
// Whom the result may be given to: an invalidation that was acknowledged before
// a caller joined must show. The result shows all that came before the load
// began; if the fill was accepted, all that came before the flight was closed to
// more callers. So who joins after begin gets the result only if vouched is set,
// and nobody joins after close, which comes before the fill is sent. A direct load
// is never vouched for: who comes after it began boards the next flight, which
// sets off when it has landed. So however many callers come while the cache is
// down, an id is loaded once at a time, and once more for all of them.
type flight[T any] struct {
	home   *flightShard[T]
	id     string
	joined int        // by others than who started it
	begun  bool       // the loader was called
	direct bool       // it has begun, and will not be vouched for: the cache is down
	next   *flight[T] // of those who came after a direct one began
	old    []byte     // a value for those who wait no longer; nil: there is none
	oldAge time.Duration

	waiting  int    // callers of a direct load
	deserted bool   // all its callers have left
	cancel   func() // ends the direct load; may be nil

	remote bool          // it was opened without a lease, so it may wait for another process
	probe  chan struct{} // the pending result of checkCache, or nil

	loaded   chan struct{} // closed when value, meta and err are set, but the lease is not yet settled
	loadedAt time.Time

	done    chan struct{} // closed when what follows is set
	down    error         // see abort
	value   T
	meta    Meta
	err     error
	vouched bool
}

func (s *flightShard[T]) newFlight(id string) *flight[T] {
	return &flight[T]{home: s, id: id, loaded: make(chan struct{}), done: make(chan struct{})}
}

// seat is one caller's place in a flight.
type seat[T any] struct {
	*flight[T]
	late bool // it joined after the load began
}

func (fs *flights[T]) init() {
	fs.seed = maphash.MakeSeed()
	for i := range fs.shards {
		fs.shards[i].m = map[string]*flight[T]{}
		fs.shards[i].asking = map[string]*round[T]{}
	}
}

func (fs *flights[T]) hash(id string) uint64 { return maphash.String(fs.seed, id) }

func (fs *flights[T]) home(id string) *flightShard[T] { return &fs.shards[fs.hash(id)%flightShards] }

// board takes a place in f, or in the one after it; called with the lock held.
func (f *flight[T]) board() seat[T] {
	if f.direct {
		if f.next == nil || f.next.deserted {
			f.next = f.home.newFlight(f.id)
		}
		f = f.next
	}
	f.joined++
	f.waiting++
	return seat[T]{f, f.begun}
}

// open makes a flight. With replace it takes the place of one that is there, as
// who holds a token must; else fresh is false when there was one, which is
// joined.
func (fs *flights[T]) open(id string, replace bool) (s seat[T], fresh bool) {
	home := fs.home(id)
	home.mu.Lock()
	defer home.mu.Unlock()
	if f := home.m[id]; f != nil && !replace {
		return f.board(), false
	}
	f := home.newFlight(id)
	f.remote, f.waiting = !replace, 1
	home.set(id, f)
	return seat[T]{f, false}, true
}

// apart makes a flight that nobody can join.
func (fs *flights[T]) apart(id string) *flight[T] {
	return fs.home(id).newFlight(id)
}

// begin is called before the loader.
func (f *flight[T]) begin() {
	f.home.mu.Lock()
	defer f.home.mu.Unlock()
	f.begun = true
}

// beginWith is begin where there is an old value, of an age, or nil.
func (f *flight[T]) beginWith(old []byte, age time.Duration) {
	f.home.mu.Lock()
	defer f.home.mu.Unlock()
	f.begun, f.old, f.oldAge = true, old, age
}

// outdated returns the old value and its age.
func (f *flight[T]) outdated() ([]byte, time.Duration) {
	f.home.mu.Lock()
	defer f.home.mu.Unlock()
	return f.old, f.oldAge
}

// beginDirect is called before the loader when the cache is down. It returns false if no caller is left.
func (f *flight[T]) beginDirect() bool {
	f.home.mu.Lock()
	defer f.home.mu.Unlock()
	f.begun, f.direct = true, true
	return !f.deserted
}

// desert takes a caller out of a direct load. The last caller cancels the load.
func (f *flight[T]) desert() {
	f.home.mu.Lock()
	defer f.home.mu.Unlock()
	if f.waiting--; f.waiting > 0 {
		return
	}
	f.deserted = true
	if !f.direct && f.home.m[f.id] == f { // a running load stays, so that the next one waits for it
		f.home.set(f.id, nil)
	}
	if f.cancel != nil {
		f.cancel()
	}
}

// onDeserted has cancel called once no caller waits for f.
func (f *flight[T]) onDeserted(cancel func()) {
	f.home.mu.Lock()
	defer f.home.mu.Unlock()
	if f.cancel = cancel; f.deserted {
		cancel()
	}
}

// succeed closes f, and puts the flight of those who came after it began in its
// place: nil when nobody came.
func (f *flight[T]) succeed() *flight[T] {
	f.home.mu.Lock()
	defer f.home.mu.Unlock()
	if f.next != nil && f.next.deserted {
		f.next = nil
	}
	f.home.set(f.id, f.next)
	return f.next
}

// close lets nobody join any more, and tells whether anybody has.
func (f *flight[T]) close() (joined bool) {
	f.home.mu.Lock()
	defer f.home.mu.Unlock()
	if f.home.m[f.id] == f {
		f.home.set(f.id, nil)
	}
	return f.joined > 0
}

// land gives the result to all who wait.
func (f *flight[T]) land(v T, meta Meta, err error, vouched bool) {
	f.close()
	f.value, f.meta, f.err, f.vouched = v, meta, err, vouched
	close(f.done)
}

// fail lands without a value.
func (f *flight[T]) fail(err error) {
	var none T
	f.land(none, Meta{Age: -1}, err, true)
}

// abort ends a flight because the cache is down. Its callers then follow Policy.OnDown.
func (f *flight[T]) abort(why error) {
	f.down = why
	f.fail(why)
}

// needsCache reports whether the flight is waiting for the server instead of a local loader.
func (f *flight[T]) needsCache() bool {
	f.home.mu.Lock()
	defer f.home.mu.Unlock()
	return f.remote && !f.begun
}
