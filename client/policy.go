package client

import "time"

// Policy says how a Cache keeps values. The zero value caches for good, with
// nothing stale and no misses remembered; New fills in what must not be zero.
type Policy struct {
	// TTL is how long a value is fresh; 0: until it is invalidated or evicted.
	// If it is negative (other than -1, which is the same as 0), values have already
	// expired and are not stored.
	TTL time.Duration
	// Jitter takes up to this share (0 to 1) off each TTL at random, so that what
	// was loaded together does not end together.
	Jitter float64
	// StaleFor is how long after its TTL a value is still given while one caller
	// of the fleet refreshes it in the background.
	StaleFor time.Duration
	// StaleIfError is how long after its TTL a value is given when the loader fails.
	StaleIfError time.Duration
	// RefreshAhead is XFetch's beta: 1 has one caller refresh a value shortly
	// before its end, the earlier the longer loads take; more is earlier, 0 off.
	RefreshAhead float64
	// NegativeTTL is how long it is remembered that the loader said ErrNotFound; 0: not.
	NegativeTTL time.Duration
	// LoadTimeout bounds the loader (default 10 s). It is not bound by the context
	// of the caller that began it, since others wait for it too. A loader must end with
	// its context: of one that does not, callers get an ErrLoader a moment later, what it
	// brings is dropped, and the id may be loaded anew while it still runs.
	LoadTimeout time.Duration
	// FillTimeout, where it is longer than LoadTimeout, lets a load outlast its callers' patience:
	// after LoadTimeout they get the old value that StaleIfError keeps, or an ErrLoader, while the
	// load goes on until FillTimeout, and its value is stored for those who come next. Else each
	// of them would begin a load anew that is as slow. There is still one load of an id at a time.
	FillTimeout time.Duration
	// LockTTL is how long the right to load outlasts a process that died with it
	// (default 5 s). A loader that lives keeps it for as long as it takes.
	LockTTL time.Duration
	// HoldTTL is for how long Update keeps others from filling while it commits
	// (default 10 s); it must be longer than commits take.
	HoldTTL time.Duration
	// Near keeps values in this process as well; see WithNearCache. Callers then
	// share what a value points to and must not change it. If the client has no near
	// cache, NewCache logs a warning and Near has no effect.
	Near bool
	// OnDown says what GetOrLoad does when the cache cannot be reached, or does not reply
	// within a quarter of the caller's remaining time.
	OnDown OnDown
}

// OnDown says what to do when the cache is down. The zero value is LoadDirect(64).
type OnDown struct {
	limit int // negative: fail
}

// LoadDirect has values loaded without the cache, at most limit loads at a time
// in this Cache, so that the database behind is not crushed. Callers wait for
// their turn as long as a load may take, then get ErrOverloaded. They take the cached value
// instead if the cache recovers first.
func LoadDirect(limit int) OnDown { return OnDown{max(limit, 1)} }

// Fail has callers get the cache's error. The cache may use their whole deadline.
func Fail() OnDown { return OnDown{-1} }

const (
	defaultDirect = 64
	defaultLease  = 5 * time.Second
)

func (p Policy) withDefaults() Policy {
	if p.LoadTimeout <= 0 {
		p.LoadTimeout = 10 * time.Second
	}
	p.FillTimeout = max(p.FillTimeout, p.LoadTimeout)
	if p.LockTTL <= 0 {
		p.LockTTL = defaultLease
	}
	if p.HoldTTL <= 0 {
		p.HoldTTL = 10 * time.Second
	}
	if p.OnDown.limit == 0 {
		p.OnDown = LoadDirect(defaultDirect)
	}
	p.Jitter = min(max(p.Jitter, 0), 1)
	return p
}

// Loaded is what a loader brings.
type Loaded[T any] struct {
	Value T
	Tags  []string // to invalidate it by, together with others
	// TTL overrides Policy.TTL unless it is 0 or -1. With any other negative TTL the value
	// has already expired: callers receive it, but it is not stored.
	TTL time.Duration
}

// ttl returns the TTL of a value whose loader returned the given one.
func (p *Policy) ttl(loaded time.Duration) time.Duration {
	if loaded > 0 || expired(loaded) {
		return loaded
	}
	return p.TTL
}

// Source says where a value came from.
type Source uint8

// Where a value came from.
const (
	FromServer   Source = iota // the server had it
	FromNear                   // this process had it
	FromStale                  // past its TTL, as the policy allows
	FromLoad                   // the loader brought it, for this caller or another
	FromNegative               // the cache knew that there is none
	FromDirect                 // the loader brought it, the cache being down
)

// String returns the source in a word, for logs and metrics.
func (s Source) String() string {
	return [...]string{"hit", "near", "stale", "load", "negative", "direct"}[s]
}

// Meta tells of a value that GetOrLoad returned.
type Meta struct {
	Source Source
	// Age is how long ago the value was stored; negative when that is not known.
	Age time.Duration
}
