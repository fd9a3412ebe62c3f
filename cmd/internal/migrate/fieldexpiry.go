package migrate

// The expiry times of hash fields cannot be held like those of keys, because not every source sends
// an HDEL for every expired field. The target therefore expires fields by its own clock, and can
// delete a field that a delayed command still increments or renews.
//
// The comparison repairs this by copying a differing hash again. During a cutover, the replayer also
// lists the hashes with field TTLs that change after the comparison has started. A listed hash is
// compared if one of its fields can have expired during the cutover. This happens in rounds, and
// the last round runs after the source has stopped accepting writes.

import (
	"hash/maphash"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/rdb"
)

// period is a range of Unix times in seconds. The zero value is empty.
type period struct{ first, last uint32 }

var anyTime = period{1, math.MaxUint32}

// periodAt returns the second that contains a Unix time in milliseconds.
func periodAt(ms int64) period {
	second := uint32(min(max(ms/1000, 1), math.MaxUint32))
	return period{second, second}
}

func (p period) empty() bool { return p.last == 0 || p.first > p.last }

func (p period) intersect(q period) period { return period{max(p.first, q.first), min(p.last, q.last)} }

// extend returns the shortest period that contains p and q.
func (p period) extend(q period) period {
	switch {
	case p.empty():
		return q
	case q.empty():
		return p
	}
	return period{min(p.first, q.first), max(p.last, q.last)}
}

// fieldTimes records, for each key name, a period that contains every expiry time that a field of
// that key has had. It has a fixed size: as in a Bloom filter, each name shares its two cells with
// other names, which can only make its period longer.
type fieldTimes struct {
	used  atomic.Bool
	mu    sync.Mutex
	cells []period
}

const fieldTimeCells = 1 << 20

func cellsOf(key []byte) (i, j uint64) {
	sum := maphash.Bytes(hashSeed, key)
	return sum % fieldTimeCells, (sum >> 32) % fieldTimeCells
}

func (t *fieldTimes) add(key []byte, p period) {
	if p.empty() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.used.Swap(true) {
		t.cells = make([]period, fieldTimeCells)
	}
	i, j := cellsOf(key)
	t.cells[i], t.cells[j] = t.cells[i].extend(p), t.cells[j].extend(p)
}

func (t *fieldTimes) of(key []byte) period {
	if !t.used.Load() {
		return period{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	i, j := cellsOf(key)
	return t.cells[i].intersect(t.cells[j])
}

// addPayload records the times in a DUMP payload.
func (t *fieldTimes) addPayload(key, payload []byte) {
	if !rdb.Newer(payload) {
		return
	}
	recorder := &fieldRecorder{Sink: new(hasher)}
	if p, err := rdb.Open(payload); err != nil || p.Read(rdb.Limits{}, recorder) != nil {
		recorder.times = anyTime
	}
	t.add(key, recorder.times)
}

type fieldRecorder struct {
	rdb.Sink
	times period
}

// Field implements rdb.Sink.
func (r *fieldRecorder) Field(name, v []byte, expireAt int64) error {
	if expireAt != 0 {
		r.times = r.times.extend(periodAt(expireAt))
	}
	return r.Sink.Field(name, v, expireAt)
}

// fieldExpiryIn returns the expiry time that a hash command gives to fields.
func fieldExpiryIn(name string, args [][]byte) period {
	index, unit := 2, int64(1)
	switch name {
	case "HPEXPIREAT":
	case "HEXPIREAT":
		unit = 1000
	case "HEXPIRE", "HPEXPIRE":
		return anyTime
	case "HSETEX", "HGETEX":
		options := args[:optionIndex(args, 2, "FIELDS")]
		if optionIndex(options, 2, "EX")+optionIndex(options, 2, "PX")+optionIndex(options, 2, "EXAT") > 0 || len(options) == 0 {
			return anyTime
		}
		if index = optionIndex(options, 2, "PXAT") + 1; index == 1 {
			return period{}
		}
	default:
		return period{}
	}
	at, ok := protocol.ParseInt(args[index])
	if !ok {
		return anyTime
	}
	return periodAt(at * unit)
}

// noteHashChange records the expiry times that a replayed command gives to fields, and lists the
// key that it changes if that key has such times.
func (r *replayer) noteHashChange(cmd *command.Command, db int, args [][]byte) {
	if cmd == nil || len(args) < 3 {
		return
	}
	name, times := args[1], &r.fieldTimes
	if key, ok := destination(cmd.Name, db, args); ok {
		db, name = key.db, []byte(key.name)
		times.add(name, times.of(args[1]))
	} else if cmd.Name == "RESTORE" && len(args) > 3 {
		times.addPayload(name, args[3])
	} else if cmd.Group == "hash" {
		times.add(name, fieldExpiryIn(cmd.Name, args))
	} else {
		return
	}
	if r.changedHashes != nil && !times.of(name).empty() {
		r.changedHashes.add(dbKey{db, string(name)})
	}
}

// fieldsExpired reports whether a field of a key can have expired on the target between since and now.
func (a *attempt) fieldsExpired(key string, since time.Time) bool {
	until := a.target.now().Add(releaseMargin)
	return !a.replay.fieldTimes.of([]byte(key)).intersect(period{periodAt(since.UnixMilli()).first, periodAt(until.UnixMilli()).last}).empty()
}

// listChangedHashes starts a new list of changed hashes and returns the previous one, if any. The
// target has applied the commands in the previous list.
func (r *replayer) listChangedHashes() (previous *spool, err error) {
	next, err := newSpool()
	if err != nil {
		return nil, err
	}
	if err = r.exclusively(func() error { previous, r.changedHashes = r.changedHashes, next; return nil }); err != nil && previous == nil {
		next.close()
	}
	return previous, err
}

func (r *replayer) swapChangedHashes(next *spool) (previous *spool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous, r.changedHashes = r.changedHashes, next
	return previous
}

// compareChangedHashes compares the hashes that changed since the previous round, and copies the
// stale keys again.
func (c *comparison) compareChangedHashes() error {
	changed, err := c.replay.listChangedHashes()
	if err != nil {
		return err
	}
	// The cutover began by catching up, so the source ran the listed commands after this time.
	since := c.began.Add(-2 * compareTimeout)
	err = changed.drain(func(db int, keys []string) error {
		return c.recheck(db, slices.DeleteFunc(keys, func(key string) bool { return !c.fieldsExpired(key, since) }), compareTimeout)
	})
	if err == nil {
		err = c.recopier(compareTimeout).recopyStale()
	}
	if err != nil {
		return err
	}
	return c.verdict()
}

// shortenChangedHashes runs rounds until one is fast, so that little remains for the last round.
func (c *comparison) shortenChangedHashes() error {
	const maxRounds, fast = 5, 100 * time.Millisecond
	for range maxRounds {
		began := time.Now()
		if err := c.compareChangedHashes(); err != nil || time.Since(began) < fast {
			return err
		}
	}
	return nil
}
