package store

import (
	"bytes"
	"math"
	"sync"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/value"
)

// A capture is a copy-on-write snapshot of one string or chunked collection, from which a stage (stage.go) is
// built while the key continues to change. It exists on one node only, and is not part of the replicated state.

// capture is guarded by the lock of its key's stripe, except for until.
type capture struct {
	s     *stripe
	key   string
	until int64 // ms; guarded by captures.mu

	pin    *Pin          // of a string
	view   *snapshotView // of a collection
	record Record        // of a collection
}

// captures holds a node's captures by name. Its lock is taken after a stripe's.
type captures struct {
	mu  sync.Mutex
	all map[string]*capture
}

// CanCapture reports whether Capture accepts the value.
func (v Value) CanCapture() bool { return v.Kind() == String || v.e().chunked() }

// Capture records a key's current value under a name, until it is released or the time until has passed. It
// does nothing if the name is in use, or if the key has no suitable value.
func (db *DB) Capture(key, name []byte, until int64) {
	v, found := db.Peek(key)
	if !found || !v.CanCapture() || db.captured(name, until) != nil {
		return
	}
	c := &capture{s: v.s, key: string(key), until: until}
	if v.Kind() == String {
		c.pin = v.Pin()
	} else {
		c.view = new(snapshotView)
		c.view.begin(&Snapshot{ks: v.s.ks, limit: math.MaxInt64}, v.s)
		c.view.dbs = nil // no other entry is preserved
		c.record, _ = c.view.record(nil, v.l.Handle(), v.e(), db.n)
	}
	all := &db.v.ks.captures
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.all == nil {
		all.all = map[string]*capture{}
	}
	all.all[string(name)] = c
}

// captured returns a capture and extends its life, or returns nil.
func (db *DB) captured(name []byte, until int64) *capture {
	all := &db.v.ks.captures
	all.mu.Lock()
	defer all.mu.Unlock()
	c := all.all[string(name)]
	if c != nil {
		c.until = max(c.until, until)
	}
	return c
}

// isCaptured reports whether an entry's key has a capture. Such a key is not evicted to make room for its own stage.
func (s *stripe) isCaptured(e entry) bool {
	all := &s.ks.captures
	all.mu.Lock()
	defer all.mu.Unlock()
	// order: any match decides
	for _, c := range all.all {
		if c.key == string(s.key(e)) {
			return true
		}
	}
	return false
}

// precedes reports whether the capture is an earlier version of v.
func (c *capture) precedes(v Value) bool {
	if c.pin != nil {
		return v.Kind() == String
	}
	return c.view.detached == nil && c.record.chunks.owner == v.l.Handle()
}

// CapturedPiece returns about size bytes of a key's captured value, starting at a cursor that is 0 at first. next
// is 0 after the last piece. It extends the capture's life.
// ok is false if the capture is gone or the key has been replaced.
func (db *DB) CapturedPiece(key, name []byte, cursor, size int, until int64) (piece []byte, next int, ok bool) {
	c := db.captured(name, until)
	v, found := db.Peek(key)
	if c == nil || !found || !c.precedes(v) {
		return nil, 0, false
	}
	if c.pin != nil {
		piece, next = stringPiece(c.pin.Bytes(), cursor, size)
	} else {
		piece, next = treePiece(&c.record, cursor, size)
	}
	return piece, next, true
}

// CapturedChanges returns the argument for Promote that turns the captured value into the key's current one, with its
// TTL and tags. It counts as a lookup. ok is false if the capture is gone, the key has been replaced, or the
// changes exceed limit bytes.
func (db *DB) CapturedChanges(key, name []byte, limit int) (changes []byte, ok bool) {
	c := db.captured(name, 0)
	v, found := db.Peek(key)
	if c == nil || !found || !c.precedes(v) {
		return nil, false
	}
	changes = pack.AppendUvarints(nil, uint64(v.Kind()), uint64(v.Encoding()), uint64(v.ExpireAt()))
	if c.pin != nil {
		changes, ok = appendStringChanges(pack.AppendBytes(changes, db.leaseOf(v)), c.pin.Bytes(), v.Bytes(), limit)
	} else {
		it := db.ItemOf(v)
		changes, ok = value.AppendChanges(pack.AppendBytes(changes, value.Original(it)), &c.record, it, c.view.marks.Has, limit)
	}
	if ok {
		db.Get(key)
	}
	return changes, ok
}

// leaseOf returns the encoded lease of a string, or nil if it has none.
func (db *DB) leaseOf(v Value) []byte {
	if !v.e().leased() {
		return nil
	}
	payload := v.s.value(v.e()) // compression leaves the lease as it is
	return payload[:value.LeaseLen(payload)]
}

// comparedBlock is the unit in which the changes of a string are sent.
const comparedBlock = 256

// appendStringChanges appends the string patch that turns was into is.
func appendStringChanges(patch, was, is []byte, limit int) (_ []byte, ok bool) {
	patch = pack.AppendUvarints(patch, uint64(len(is)))
	if bytes.Equal(was, is) { // immediate if they are the same memory
		return patch, true
	}
	for at := 0; at < len(is) && len(patch) <= limit; at += comparedBlock {
		end := min(at+comparedBlock, len(is))
		if end > len(was) || !bytes.Equal(was[at:end], is[at:end]) {
			patch = appendBlock(patch, at, is[at:end])
		}
	}
	return patch, len(patch) <= limit
}

// ReleaseCapture ends a capture. The stripe of its key must be locked.
func (db *DB) ReleaseCapture(name []byte) { db.v.ks.releaseCapture(string(name)) }

func (ks *Keyspace) releaseCapture(name string) {
	ks.captures.mu.Lock()
	c := ks.captures.all[name]
	delete(ks.captures.all, name)
	ks.captures.mu.Unlock()
	switch {
	case c == nil:
	case c.pin != nil:
		c.pin.Release()
	default:
		c.record.release(c.view.sn)
		c.view.end()
	}
}

// ExpireCaptures ends the captures whose time has passed, and returns how many remain. No stripe may be locked.
func (ks *Keyspace) ExpireCaptures(now int64) (left int) {
	var names []string
	var stripes []*stripe
	ks.captures.mu.Lock()
	// order: each is released separately
	for name, c := range ks.captures.all {
		if c.until < now {
			names, stripes = append(names, name), append(stripes, c.s)
		}
	}
	left = len(ks.captures.all) - len(names)
	ks.captures.mu.Unlock()
	for i, s := range stripes {
		s.mu.Lock()
		ks.releaseCapture(names[i])
		s.mu.Unlock()
	}
	return left
}
