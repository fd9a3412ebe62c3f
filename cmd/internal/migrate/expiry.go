package migrate

// The target applies a command later than the source did. If it expired keys by its own clock, it
// could delete a key that a delayed command still increments or renews. The target therefore
// "holds" every expiry time: the time is stored with an offset of about 1,400 years, and the key
// is deleted by the DEL that the source sends when the key really expires.
//
// The cutover has to release all holds, but cannot scan the target during its pause. It does most
// of the work before the pause. It chooses a horizon, a time by which it expects to be finished,
// and releases the times after the horizon. The remaining keys are tracked in a file. Further
// rounds over that file move the horizon closer, so that only the keys that expire within a few
// seconds are left for the end. If a released time arrives before the cutover is finished, the
// copy can no longer be trusted, and the attempt ends.

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/cachedserver/cached/protocol"
)

const (
	holdOffset = 5 << 43 // ms
	holdRange  = 1 << 42 // later times (after the year 2109) need no hold

	holdAll  = math.MaxInt64 // horizons
	holdNone = 0

	// releaseMargin covers the clock differences between the target's nodes.
	releaseMargin = time.Second

	reservedTimeReason = "the key's expiry time falls in the years 3363 to 3503, which the migration does not support"
)

// holds is the state of the expiry times on the target.
type holds struct {
	horizon  int64  // ms; later times are not held
	earliest int64  // ms, the earliest released time; 0: none
	tracked  *spool // all keys that may be held, once the first round is over; nil before a cutover
}

func isHeld(at int64) bool { return holdOffset < at && at < holdOffset+holdRange }

func held(at int64) int64 {
	if 0 < at && at < holdRange {
		return at + holdOffset
	}
	return at
}

func released(at int64) int64 {
	if isHeld(at) {
		return at - holdOffset
	}
	return at
}

// stored returns the time to store on the target for a key that really expires at the given time.
func (h *holds) stored(key dbKey, at int64) int64 {
	if held(at) == at {
		return at
	}
	if at <= h.horizon {
		h.track(key)
		return held(at)
	}
	if h.earliest == 0 || at < h.earliest {
		h.earliest = at
	}
	return at
}

func (h *holds) track(key dbKey) {
	if h.tracked != nil {
		h.tracked.add(key)
	}
}

// holdExpiry rewrites the expiry time in a command. It returns nil for a skipped command.
func (r *replayer) holdExpiry(name string, db int, args [][]byte) ([][]byte, error) {
	if key, ok := destination(name, db, args); ok { // it may inherit a held time
		r.holds.track(key)
	}
	i, unit := expiryArgument(name, args)
	if i == 0 {
		return args, nil
	}
	at, ok := protocol.ParseInt(args[i])
	if !ok || at > math.MaxInt64/unit {
		return args, nil
	}
	if at *= unit; isHeld(at) {
		return nil, r.a.unsupported(db, string(args[1]), reservedTimeReason)
	}
	text := strconv.AppendInt(nil, r.holds.stored(dbKey{db, string(args[1])}, at), 10)
	if name == "PEXPIREAT" || name == "EXPIREAT" { // GT and LT were true on the source
		return [][]byte{[]byte("PEXPIREAT"), args[1], text}, nil
	}
	args = slices.Clone(args)
	if args[i] = text; unit != 1 {
		args[i-1] = []byte("PXAT")
	}
	return args, nil
}

// expiryArgument returns the index of a command's absolute expiry time, or 0, and its unit in ms.
func expiryArgument(name string, args [][]byte) (index int, unit int64) {
	options := 2
	switch {
	case len(args) < 3:
		return 0, 0
	case name == "PEXPIREAT", name == "RESTORE" && optionIndex(args, 4, "ABSTTL") > 0:
		return 2, 1
	case name == "EXPIREAT":
		return 2, 1000
	case name == "SET":
		options = 3
	case name != "GETEX" && name != "INCREX":
		return 0, 0
	}
	if i := optionIndex(args[:len(args)-1], options, "PXAT"); i > 0 {
		return i + 1, 1
	}
	if i := optionIndex(args[:len(args)-1], options, "EXAT"); i > 0 {
		return i + 1, 1000
	}
	return 0, 0
}

// optionIndex returns the index of an option in args[from:], or 0.
func optionIndex(args [][]byte, from int, option string) int {
	for i := from; i < len(args); i++ {
		if bytes.EqualFold(args[i], []byte(option)) {
			return i
		}
	}
	return 0
}

// destination returns the key to which a command moves or copies another key.
func destination(name string, db int, args [][]byte) (key dbKey, ok bool) {
	if len(args) < 3 {
		return dbKey{}, false
	}
	switch name {
	case "MOVE":
		to, _ := protocol.ParseInt(args[2])
		return dbKey{int(to), string(args[1])}, true
	case "COPY", "RENAME", "RENAMENX":
		if i := optionIndex(args[:len(args)-1], 3, "DB"); i > 0 {
			to, _ := protocol.ParseInt(args[i+1])
			db = int(to)
		}
		return dbKey{db, string(args[2])}, true
	}
	return dbKey{}, false
}

var errReleasedTooEarly = errors.New("the cutover was aborted because it took too long. The target may have expired keys that still exist on the source")

func (r *replayer) checkReleased() error {
	if h := &r.holds; !r.sealed && h.earliest != 0 && r.a.target.now().Add(releaseMargin).UnixMilli() >= h.earliest {
		return errReleasedTooEarly
	}
	return nil
}

// retime holds or releases the expiry times of keys according to the horizon. The caller has
// exclusive use of the target.
func (r *replayer) retime(db int, keys []string) error {
	var read, write batch
	for _, key := range keys {
		read.add("PEXPIRETIME", key)
	}
	times, err := r.a.target.query(db, &read)
	if err != nil {
		return err
	}
	leases, err := r.a.target.readLeases(r.a.source.cached && r.a.target.isCached() && r.holds.horizon != holdNone, db, keys)
	if err != nil {
		return err
	}
	for i, at := range times {
		if leases[keys[i]].leased && !isHeld(at.Int) { // PEXPIREAT would remove its stale window
			continue
		}
		if want := r.holds.stored(dbKey{db, keys[i]}, released(at.Int)); want != at.Int {
			write.add("PEXPIREAT", keys[i], strconv.FormatInt(want, 10))
		}
	}
	_, err = r.a.target.query(db, &write)
	return err
}

func (r *replayer) retimeExclusively(db int, keys []string) error {
	return r.exclusively(func() error { return r.retime(db, keys) })
}

// nextRound moves the horizon and returns the keys that were tracked so far, if any.
func (r *replayer) nextRound(within time.Duration) (previous *spool, err error) {
	err = r.exclusively(func() error {
		next, err := newSpool()
		if err == nil {
			previous, r.holds.tracked = r.holds.tracked, next
			r.holds.horizon = r.a.target.now().Add(within).UnixMilli()
		}
		return err
	})
	return previous, err
}

// releaseDistant releases all times except those of the next few seconds. scanTime is an upper
// estimate of the time that a scan of the target takes, and reserve is the time needed afterwards.
func (r *replayer) releaseDistant(scanTime, reserve time.Duration) error {
	const slowdown, maxRounds = 3, 5
	reserve += releaseMargin
	if _, err := r.nextRound(slowdown*scanTime + reserve); err != nil {
		return err
	}
	began := time.Now()
	if err := r.a.target.scan(r.exclusively, r.retimeExclusively); err != nil {
		return err
	}
	for round := 0; round < maxRounds && slowdown*scanTime > time.Second; round++ {
		scanTime, began = time.Since(began), time.Now()
		tracked, err := r.nextRound(slowdown*scanTime + reserve)
		if err != nil {
			return err
		}
		if err := tracked.drain(r.retimeExclusively); err != nil {
			r.a.fail(err) // the rest of the tracked keys is lost
			return err
		}
	}
	return nil
}

// releaseRest releases the remaining times. The caller has sealed the replayer.
func (r *replayer) releaseRest() error {
	tracked := r.holds.tracked
	r.holds.horizon, r.holds.tracked = holdNone, nil
	return tracked.drain(r.retime)
}

// holdAgain undoes releaseDistant. It suspends the replay, so that no renamed key is missed.
func (r *replayer) holdAgain() error {
	return r.exclusively(func() error {
		r.stopTracking()
		if r.holds.earliest == 0 {
			return nil
		}
		if err := r.a.target.scan(unguarded, r.retime); err != nil {
			return err
		}
		err := r.checkReleased()
		r.holds.earliest = 0
		return err
	})
}

func (r *replayer) stopTracking() {
	if r.holds.tracked != nil {
		r.holds.tracked.close()
	}
	r.holds.horizon, r.holds.tracked = holdAll, nil
}
