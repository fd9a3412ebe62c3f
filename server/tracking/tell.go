package tracking

import (
	"slices"
	"strings"

	"github.com/cachedserver/cached/protocol"
)

// Channel is where clients that speak RESP2 get the messages of those who named them.
const Channel = "__redis__:invalidate"

// Changed tells of a key that has changed in a database. by is the client that did it, 0 nobody.
func (tab *Table) Changed(db int, key []byte, by uint64) { tab.changed(db, key, by, 0) }

// ChangedEarlier is Changed for a change that is reported asynchronously. A NOLOOP client gets no message
// about its own change and may have read the key since, so it remains a reader of the key.
func (tab *Table) ChangedEarlier(db int, key []byte, by uint64) {
	var keep uint64
	if t := tab.tracker(by); t != nil && t.noLoop {
		keep = by
	}
	tab.changed(db, key, by, keep)
}

// Invalidate sends this client an invalidation of key, unless it uses BCAST and none of its prefixes match.
func (t *Tracker) Invalidate(key []byte) {
	if !t.bcast || slices.ContainsFunc(t.prefixes, func(p string) bool { return strings.HasPrefix(string(key), p) }) {
		(&message{key: key}).send(t, 0)
	}
}

// InvalidateAll tells this client to drop its whole cache.
func (t *Tracker) InvalidateAll() { new(message).send(t, 0) }

// ClearNotified reports whether an invalidation was sent since the last call.
func (t *Tracker) ClearNotified() bool { return t.notified.Swap(false) }

// setNotified reads first, because an atomic write is expensive and the flag is usually set.
func (t *Tracker) setNotified() {
	if !t.notified.Load() {
		t.notified.Store(true)
	}
}

func (tab *Table) changed(db int, key []byte, by, keep uint64) {
	tab.tellReaders(key, by, keep, func(t *Tracker) bool { return t.client.MayUse(db) })
	if tab.n.Load() > 0 {
		tab.tellPrefixes(db, key, by)
	}
}

// Forget tells those who read a key that they may not keep it.
func (tab *Table) Forget(key []byte) { tab.tellReaders(key, 0, 0, func(*Tracker) bool { return true }) }

// tellReaders invalidates a key for the readers that a change concerns. The others remain readers, as does keep.
func (tab *Table) tellReaders(key []byte, by, keep uint64, concerns func(*Tracker) bool) {
	if !tab.has(key) {
		return
	}
	tab.mu.RLock()
	defer tab.mu.RUnlock()
	set, found := tab.take(key, func(id uint64) bool {
		t := tab.trackers[id]
		return t != nil && (id == keep || !concerns(t))
	})
	if !found {
		return
	}

	m := message{key: key}
	for id := range set.all {
		if t := tab.trackers[id]; t != nil && !t.bcast && concerns(t) { // else it has changed its mind since
			m.send(t, by)
		}
	}
}

func (tab *Table) tellPrefixes(db int, key []byte, by uint64) {
	m := message{key: key}
	tab.mu.RLock()
	defer tab.mu.RUnlock()
	for n := range tab.lengths { // order: each gets one message
		if n <= len(key) {
			trackers := tab.prefixes[string(key[:n])]
			if len(trackers) == 0 {
				continue
			}
			tab.broadcasting.Lock()
			for t := range trackers { // order: each gets one message
				if t.client.MayUse(db) {
					m.send(t, by)
				}
			}
			tab.broadcasting.Unlock()
		}
	}
}

// Flushed tells those who may use a database that every key may have changed. A negative db stands for all.
// All stripes are locked, so nobody notes a key meanwhile.
func (tab *Table) Flushed(db int) {
	concerns := func(t *Tracker) bool { return db < 0 || t.client.MayUse(db) }

	tab.mu.RLock()
	all := true
	for _, t := range tab.trackers { // order: all are tested
		all = all && concerns(t)
	}
	if all { // otherwise some clients keep their keys, and surplus entries are harmless
		tab.clear()
	}
	tab.mu.RUnlock()

	tab.tellAll(concerns)
}

// ForgetAll tells clients of all keys that match, as if they had changed, and those who
// listen to prefixes that any may have.
func (tab *Table) ForgetAll(match func(key []byte) bool) {
	for i := range tab.parts {
		for _, key := range tab.parts[i].matching(match) {
			tab.Forget(key)
		}
	}
	if tab.n.Load() != 0 {
		tab.tellAll((*Tracker).Bcast)
	}
}

func (p *part) matching(match func(key []byte) bool) (found [][]byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key := range p.keys { // order: each is told of by itself
		if match([]byte(key)) {
			found = append(found, []byte(key))
		}
	}
	return found
}

// tellAll sends some of those who track the message that every key has changed.
func (tab *Table) tellAll(whom func(*Tracker) bool) {
	var m message
	tab.mu.RLock()
	defer tab.mu.RUnlock()
	for _, t := range tab.trackers { // order: each gets one message
		if whom(t) {
			m.send(t, 0)
		}
	}
}

// message is the message that a key, or with none every key, has changed.
type message struct {
	key   []byte
	push  []byte // RESP3
	plain []byte // RESP2: a message of Channel
}

// send gives the message to a client, or to whom it named instead.
func (m *message) send(t *Tracker, by uint64) {
	if t.noLoop && by == t.client.ID() {
		return
	}
	to := t.client
	if t.redirect != 0 {
		to = t.table.o.Find(t.redirect)
	}

	switch {
	case to == nil && t.table.isRemote(t.redirect):
		t.forward(m.key)
	case to == nil:
		t.tellBroken()
	case to != t.client && !to.Scope().Reaches(t.client.Scope().Name): // it would invalidate another application's cache
	case to.Proto() == 3:
		t.deliver(to, Client.Push, m.encoded(3))
	case t.redirect != 0 && to.Listens(Channel):
		t.deliver(to, Client.Send, m.encoded(2))
	}
}

func (t *Tracker) deliver(to Client, send func(Client, []byte), b []byte) {
	if to != t.client {
		t.afterReplies(len(b), func() { send(to, b) })
		return
	}
	t.setNotified()
	send(to, b)
}

// afterReplies sends size bytes to another client, once the tracker's own client has the replies of its earlier reads.
func (t *Tracker) afterReplies(size int, send func()) {
	t.setNotified()
	if r, orders := t.client.(Redirector); orders {
		r.Redirect(size, send)
	} else {
		send()
	}
}

// maxFraming is the usual limit for the size of a message without its key.
const maxFraming = 64

func (m *message) encoded(proto int) []byte {
	form := &m.push
	if proto == 2 {
		form = &m.plain
	}
	if *form != nil {
		return *form
	}
	var w protocol.Writer
	w.SetProto(proto)
	w.Grow(maxFraming + len(m.key))
	if proto == 3 {
		w.Push(2)
		w.BulkString("invalidate")
	} else {
		w.Array(3)
		w.BulkString("message")
		w.BulkString(Channel)
	}
	if m.key == nil {
		w.Null()
	} else {
		w.Array(1)
		w.Bulk(m.key)
	}
	*form, _ = w.Bytes()
	return *form
}

// tellBroken tells a RESP3 client once that the one it named is gone.
func (t *Tracker) tellBroken() {
	if t.broken.Swap(true) || t.client.Proto() != 3 {
		return
	}
	var w protocol.Writer
	w.SetProto(3)
	w.Push(2)
	w.BulkString("tracking-redir-broken")
	w.Uint(t.redirect)
	b, _ := w.Bytes()
	t.client.Send(b)
}
