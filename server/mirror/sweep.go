package mirror

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/store"
)

// A deleted key leaves its mark for an hour, and a partition has room for so many. Where the other
// cluster may have missed one, for it was away for longer, too many keys were deleted, or a key
// that is older than the mirror has expired early, it is asked for the names of its keys, and drops
// those that came from here and are here no more.
//
// One that gets names alone drops all of its keys then, and so it does when keys were flushed here:
// what it has may be out of date.
//
// Price: keys that were evicted or flushed here go there, too. That is rare enough.

const sweepCount = "10000"

// sweep does so for the partitions that need it.
func (m *Mirror) sweep(l *link) error {
	for db := range m.o.Keyspace.Databases() {
		if err := l.ask("SELECT", strconv.Itoa(db)); err != nil {
			return err
		}
		l.db = db
		for _, prefix := range m.o.Prefixes {
			if err := m.sweepPrefix(l, prefix); err != nil {
				return err
			}
		}
	}
	for p := range m.parts {
		m.parts[p].sweep = false
	}
	return nil
}

func (m *Mirror) sweepPrefix(l *link, prefix string) error {
	for cursor := "0"; ; {
		r, err := l.call("SCAN", cursor, "MATCH", literal(prefix)+"*", "COUNT", sweepCount)
		if err != nil {
			return err
		}
		if len(r.Elems) != 2 {
			return protocol.ErrReply
		}
		for _, name := range r.Elems[1].Elems {
			if err := m.dropCopy(l, name.Str); err != nil {
				return err
			}
		}
		if len(l.expected) > 0 {
			if err := l.exchange(m); err != nil {
				return err
			}
		}
		if cursor = string(r.Elems[0].Str); cursor == "0" {
			return nil
		}
	}
}

// dropCopy has the other cluster drop a key that is not here.
func (m *Mirror) dropCopy(l *link, key []byte) error {
	pt := &m.parts[store.PartitionOf(key, len(m.parts))]
	switch {
	case !pt.sweep:
		return nil
	case m.o.Names:
		l.name("INVALIDATE", string(key))
		return nil
	}
	there, err := m.has(pt.p, l.db, key)
	if there || err != nil {
		return err
	}
	l.out.Command("MIRROR", "DROP", string(key), strconv.FormatUint(m.o.Source.ClusterNumber(), 10), strconv.FormatInt(m.db.Now(), 10))
	l.expected = append(l.expected, toDrop)
	return nil
}

// has reports whether a key or its mark is here. It waits while a transaction holds the partition, since
// a key that the sweep skips would stay in the other cluster.
func (m *Mirror) has(p, db int, key []byte) (there bool, err error) {
	look := func() {
		m.db.Select(db)
		m.db.LockKey(key)
		defer m.db.Unlock()
		_, marked := m.db.Mark(key)
		_, found := m.db.Peek(key)
		there = found || marked
	}
	for began := time.Now(); !m.o.Source.LookAtKey(m.db, p, key, look); time.Sleep(time.Millisecond) {
		if time.Since(began) > readFor || m.o.Source.MirrorState(p, m.o.Name, m.o.Version).Term == 0 {
			return false, errUnreadable
		}
	}
	return there, nil
}

// readFor is how long a sweep waits for a partition.
const readFor = 2 * time.Second

var errUnreadable = errors.New("cannot read the keys to mirror, because a partition of the source cluster is busy or has a new leader")

// literal is a pattern that a text alone fits.
func literal(text string) string {
	var b strings.Builder
	for i := range len(text) {
		if strings.IndexByte(`*?[]\^-`, text[i]) >= 0 {
			b.WriteByte('\\')
		}
		b.WriteByte(text[i])
	}
	return b.String()
}

// call sends one command alone.
func (l *link) call(words ...string) (protocol.Reply, error) {
	l.out.Command(words...)
	l.conn.SetDeadline(time.Now().Add(answerFor)) //nolint:errcheck // the call fails then
	_, err := l.conn.Write(l.out.Drain())
	l.out.Reset(nil)
	if err != nil {
		return protocol.Reply{}, err
	}
	r, err := l.in.Read()
	if err == nil && r.Kind == protocol.ErrorKind {
		err = refusal(r.Str)
	}
	return r, err
}

func (l *link) ask(words ...string) error {
	_, err := l.call(words...)
	return err
}
