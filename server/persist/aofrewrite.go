package persist

import (
	"context"
	"errors"
	"os"

	"github.com/cachedserver/cached/server/store"
)

// Rewrite begins the log anew from a snapshot: at its mark the log goes on in
// another file, so that the snapshot is just what the files before it come to. The
// old files are deleted when it is whole.
//
// Of a log that is stale the old files say nothing of what the new ones go on from:
// until the snapshot is whole, the new file is not part of it, and the state that is
// brought back after a crash is that of the old ones.
func (l *AOF) Rewrite(ctx context.Context, ks *store.Keyspace, s *Snapshot) (Written, error) {
	if l.IsStale() {
		l.Flush() // completes the rotation of an aborted rewrite; a new log has no other file
	}
	seq := l.nextSeq()
	next, err := l.create(l.incrPart(seq))
	if err != nil {
		return Written{}, err
	}
	if err := l.addPart(l.incrPart(seq)); err != nil { // before anything is written to the new file
		return Written{}, errors.Join(err, next.Close())
	}

	// Writers wait while the switch syncs the old file, because recovery accepts a torn end only in the last
	// one. Syncing now, while they continue, leaves little for the switch.
	l.Flush()

	base := l.basePart(seq)
	marked, also := false, s.AtMark
	s.Path, s.Logged = l.path(base.name), true
	s.AtMark = func() {
		marked = true
		l.rotate(next)
		if also != nil {
			also()
		}
	}
	done, err := s.Write(ctx, ks)
	if !marked {
		return Written{}, errors.Join(err, next.Close())
	}
	if err != nil {
		return Written{}, err
	}
	if l.Flush(); l.failing.Load() {
		return Written{}, errors.Join(errors.New("writes to the log are failing"), os.Remove(s.Path))
	}
	return done, l.setParts(base, seq, done.Bytes)
}

// nextSeq is a number above those of all files.
func (l *AOF) nextSeq() int {
	seq := l.parts.base.seq
	for _, p := range append(l.parts.incrs, l.strays...) {
		seq = max(seq, p.seq)
	}
	return seq + 1
}

// addPart makes a file the last of the log, or, of one that is stale, a stray.
func (l *AOF) addPart(p part) error {
	if l.stale.Load() {
		l.strays = append(l.strays, p)
		return nil
	}
	m := l.parts
	m.incrs = append(m.incrs[:len(m.incrs):len(m.incrs)], p)
	if err := l.writeManifest(m); err != nil {
		return err
	}
	l.parts = m
	return nil
}

// Stale tells that what was logged is not what is there any more: the next Rewrite
// begins with nothing of it.
func (l *AOF) Stale() { l.stale.Store(true) }

// IsStale tells whether a Rewrite is wanted before anything that is kept counts.
func (l *AOF) IsStale() bool { return l.stale.Load() }

// rotate has what is appended from now on go to another file.
func (l *AOF) rotate(next *increment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.chunks, l.buf = append(l.chunks, chunk{records: l.buf, next: next}), nil
}

// setParts makes a base and the increment of its number the whole log.
func (l *AOF) setParts(base part, seq int, bytes int64) error {
	old := l.parts
	m := manifest{base: base, incrs: []part{l.incrPart(seq)}}
	if err := l.writeManifest(m); err != nil {
		return err
	}
	l.parts = m
	old.incrs = append(old.incrs, l.strays...)
	l.strays = nil
	l.stale.Store(false)
	for _, p := range append(old.incrs, old.base) {
		if p.name != "" && p != m.incrs[0] && p != base {
			if info, err := os.Stat(l.path(p.name)); err == nil && p != old.base {
				l.bytes.Add(-info.Size())
			}
			os.Remove(l.path(p.name))
		}
	}
	l.based.Store(bytes)
	l.noteKey()
	return nil
}

// create makes an empty file of the log.
func (l *AOF) create(p part) (*increment, error) {
	file, err := os.OpenFile(l.path(p.name), os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	f := &increment{file, l.o.Keys.New()}
	if err := f.begin(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
