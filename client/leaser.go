package client

import (
	"context"
	"time"

	"github.com/cespare/xxhash/v2"
)

// leaser is the read-through part of a server: native has the commands of
// cached, scripted does with scripts and pub/sub what Redis and Valkey lack.
// docs/develop/read-through.md tells the states.
type leaser interface {
	// one answers what there is of a key or who is to load it. It never waits.
	one(ctx context.Context, key string, lease time.Duration) (answer, error)
	// read is one for each key.
	read(ctx context.Context, keys []string, lease time.Duration) ([]answer, error)
	// peek answers what there is and gives no lease: hit, negative, or anything else
	// for what is not fresh.
	peek(ctx context.Context, key string) (answer, error)
	// near is read for one key whose changes the server is to tell of.
	near(ctx context.Context, key string, lease, keep time.Duration) (answer, error)
	// wait answers once another's load of the key has ended, in whatever way.
	wait(ctx context.Context, key string, lease time.Duration) (answer, error)
	// fill brings what was loaded; false: refused, the token is no longer good.
	fill(ctx context.Context, key string, token token, f *fill) (bool, error)
	// put is a write of the value from outside: it voids tokens.
	put(ctx context.Context, key string, f *fill) error
	giveUp(ctx context.Context, key string, token token, retry time.Duration) error
	extend(ctx context.Context, key string, token token, lease time.Duration) (bool, error)
	// hold voids tokens and keeps everybody from filling until it ends or the key
	// is invalidated.
	hold(ctx context.Context, key string, d time.Duration) error
	invalidate(ctx context.Context, keys []string) error
	invalidateTags(ctx context.Context, tags []string) error
}

// state is what a read found.
type state uint8

const (
	isHit      state = iota
	isNegative       // known not to exist
	isStale          // past its time, another refreshes it
	isRefresh        // to be used now; this caller refreshes it
	isLoad           // this caller loads
	isWait           // another loads
	isBypass         // being changed: load, do not fill
)

// answer is what a read found, and what goes with it.
type answer struct {
	state state
	key   string // as the server knows it; "" when it was not asked for by itself
	value []byte // encoded; with load: one to be used if the load fails, or nil
	token token
	left  time.Duration // until the state ends; negative: never
	age   time.Duration // since the value was filled; negative: not known
	tags  []uint32      // by tagHash
	// known: tags are all there are. Without, near caches drop the value when any
	// tag is invalidated.
	known bool
}

// tagHash is how cached tells of a value's tags.
func tagHash(tag string) uint32 { return uint32(xxhash.Sum64String(tag)) }

// token fences a fill.
type token struct {
	id    string
	stamp uint64 // of the tags' clock before the load began; scripted only
}

// fill is a value as it is stored, or that there is none.
type fill struct {
	value    []byte
	negative bool
	ttl      time.Duration // 0: without end
	jitter   float64       // of the ttl
	stale    time.Duration
	ifError  time.Duration
	took     time.Duration // of the load, for early refresh
	beta     float64       // 0: no early refresh
	tags     []string
}
