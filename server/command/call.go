package command

import (
	"cmp"
	"math"
	"math/bits"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
	"github.com/cachedserver/cached/server/value/json"
)

// Call is one run of one command: all that its handler may know. The same call
// on the same content gives the same reply and leaves the same content.
// A Call is reused by its owner; nobody keeps one, nor its slices.
type Call struct {
	Cmd  *Command
	Args [][]byte         // name first; Args[0] of a subcommand is its container
	DB   *store.DB        // the selected database, stripes of the keys locked
	Now  int64            // ms since the epoch
	Rand Rand             // seeded by the call's origin
	Out  *protocol.Writer // takes the reply

	Settings *Settings // in force for this call; nil: the defaults
	NoTouch  bool      // the client asked that its reads leave recency alone
	Scripted bool      // a script calls
	Clock    int64     // what TIME told it, in µs since the epoch; 0: it did not ask

	// Events gathers what Notify was told, for those classes that Wanted names.
	// The owner empties it; keys are slices of the arguments or copies.
	Events []Event
	Wanted NotifyClass

	History ChangeHistory // nil unless DB is restricted to a partition

	// Changes counts changes of the keyspace. 0 after a write: it had no effect,
	// so there is nothing to log, to invalidate or to guard against.
	Changes int
	changes changeList // see ListChanges

	// Kept: changes are kept in a log. A handler whose effect depends on how its
	// value lies in memory then says what to keep instead of its arguments.
	// Behind are further commands that are kept behind Instead.
	Kept    bool
	Instead [][]byte
	Behind  [][][]byte

	Lengthened [][]byte // Args with a longer TTL, or nil; valid only if Kept is set

	page scanPage // see beginPage

	followed uint8 // the newest entry version whose rules the result depends on; see follows

	// Wait is set by Block: the call found nothing and is to be run again. NoWait
	// forbids it.
	Wait   *Wait
	NoWait bool

	// Popped is set by a blocking pop that has taken elements. Other calls leave it unchanged.
	Popped Popped

	// MayBeRetry tells Quick that an earlier attempt of this call may have been committed.
	MayBeRetry bool

	// Brief: nothing that takes long may run where the call runs. A handler that sees
	// that it would sets Later and does nothing else; it is run again elsewhere.
	Brief, Later bool

	// Alone: nobody needs the stripes after the handler has looked. See free.
	Alone bool

	// Budget limits the memory of the call when it is run by Execute.
	Budget Budget

	opened
}

// Caller is who asked for a call, and what for.
type Caller struct {
	Origin  uint64 // the client, for those who are told of changes
	Node    uint64 // incarnation of the node that the client is on; 0: this one
	Age     Age    // how old what a read sees may be
	Chosen  bool   // Age is the client's own choice, which no prefix changes
	Home    bool   // a call about all keys is about those that this node leads
	Routed  bool   // the client follows the slot map, so its traffic moves with the leaders
	Replica bool   // with Home: about those of the master that the replica port follows
	Leased  bool   // it is a linearizable read on a follower
	Tracked bool   // the client wants to know when what it reads changes
}

// opened is the collections that a handler works on.
type opened struct {
	hashes openHash // the hash at hand
	sets   openSet  // the set at hand
	zsets  openZSet // the sorted set at hand

	lists    [2]value.List // the lists at hand
	listTurn uint8         // the one opened last

	streams value.Stream  // the stream at hand
	json    json.Document // the document at hand
	paths   []jsonPathArg // those that are read in it
	blooms  value.Bloom   // the Bloom filter at hand
	counted counted       // what HyperLogLogs counted
	scratch []byte

	geoEstimate *int64 // if set, a search stores nothing and reports its growth here
}

// ForgetArgs drops the references to the last command's arguments. A Call is reused, and any one of them would keep
// the buffer of the whole request alive.
func (c *Call) ForgetArgs() {
	c.Args, c.hashes.key, c.sets.key, c.zsets.key = nil, nil, nil, nil
	clear(c.paths[:cap(c.paths)])
}

// Settings are those limits and choices of the configuration on which the outcome
// of a command depends. They travel with a call so that all replicas agree.
type Settings struct {
	MaxString int64 // longest string, bytes (proto-max-bulk-len)
	LazyDel   bool  // DEL frees as UNLINK does
	LazyFlush bool  // FLUSHALL frees in the background unless told SYNC
	SparseHLL int   // longest sparse HyperLogLog, bytes (hll-sparse-max-bytes)

	// Up to where collections stay packed; nil: Redis's defaults.
	Hash, Set, ZSet, List *value.Limits

	Stream *value.StreamLimits // of a stream's blocks; nil: Redis's defaults
}

var (
	defaultSettings = Settings{MaxString: 512 << 20, SparseHLL: 3000}
	defaultHash     = value.Limits{Entries: 512, Bytes: 64}
	defaultSet      = value.Limits{Entries: 128, Bytes: 64, Ints: 512}
	defaultZSet     = value.Limits{Entries: 128, Bytes: 64}
	defaultList     = value.Limits{Entries: math.MaxInt, Bytes: math.MaxInt, Node: 8 << 10}
)

func (s *Settings) hash() *value.Limits { return cmp.Or(s.Hash, &defaultHash) }
func (s *Settings) set() *value.Limits  { return cmp.Or(s.Set, &defaultSet) }
func (s *Settings) zset() *value.Limits { return cmp.Or(s.ZSet, &defaultZSet) }
func (s *Settings) list() *value.Limits { return cmp.Or(s.List, &defaultList) }

var defaultStream = value.StreamLimits{Entries: 100, Bytes: 4096}

func (s *Settings) stream() *value.StreamLimits { return cmp.Or(s.Stream, &defaultStream) }

func (c *Call) settings() *Settings {
	if c.Settings == nil {
		return &defaultSettings
	}
	return c.Settings
}

// argc is the number of arguments with the name.
func (c *Call) argc() int { return len(c.Args) }

// Rand is a small generator, seeded with the call (SplitMix64). The zero value is
// one, too: seed 0.
type Rand struct{ state uint64 }

// NewRand returns a generator with a seed.
func NewRand(seed uint64) Rand { return Rand{seed} }

// Seed returns the seed of a generator that goes on as this one.
func (r *Rand) Seed() uint64 { return r.state }

// Uint64 returns the next number.
func (r *Rand) Uint64() uint64 {
	r.state += 0x9e3779b97f4a7c15
	z := r.state
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// Fork returns a generator whose sequence is independent of r's and of r's other forks.
func (r *Rand) Fork() Rand { return Rand{r.Uint64()} }

// IntN returns a number in [0, n); n > 0.
func (r *Rand) IntN(n int) int {
	hi, _ := bits.Mul64(r.Uint64(), uint64(n))
	return int(hi)
}

// free gives the stripes to others while the handler of a reading command goes on
// with what it has pinned or copied: c.DB must not be used after it. Within EXEC and
// scripts, and for a client that tracks what it reads, it does nothing.
func (c *Call) free() {
	if c.Alone && len(c.Events) == 0 && c.Cmd.Is(Read) {
		c.DB.Unlock()
	}
}
