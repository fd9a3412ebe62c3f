package group

import (
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/bufpool"
)

// A leader retains its log from the start of a resync until the replica has caught up. A log in memory moves those
// entries to temporary files, so that writes need not wait for the resync. This file decides what is spilled and
// when. spill_file.go has the format.

const (
	// minSpillLimit is the backlog that any resync may have on disk. A larger snapshot allows its own size.
	minSpillLimit = 1 << 30
	spillRetry    = 100 * time.Millisecond
)

// spillState is guarded by log.mu.
type spillState struct {
	dir      string // "" disables spilling
	files    *spill // nil, or ends no earlier than the entries in memory begin
	writing  bool
	failed   bool // the latest attempt
	failedAt time.Duration
	report   func(error) // called for the first failure of a resync
	reported bool
}

func (s *spillState) works() bool { return s.dir != "" && !s.failed }

// heldFrom returns the first entry that a resync needs, and the bytes that may be spilled. l.mu must be held.
func (l *log) heldFrom() (from uint64, limit int64) {
	from, limit = math.MaxUint64, minSpillLimit
	for h := range l.holds {
		from, limit = min(from, h.from), max(limit, h.sent.Load())
	}
	return from, limit
}

// updateSpill deletes the spilled entries that nobody needs, and spills more if a resync keeps the log from
// shrinking. It does no I/O. l.mu must be held.
func (l *log) updateSpill() {
	s := &l.spill
	if s.dir == "" || len(l.holds) == 0 && s.files == nil && !s.reported {
		return
	}
	from, _ := l.heldFrom()
	if s.files != nil && max(from, l.first) > s.files.next {
		s.files.close()
		s.files = nil
	}
	if len(l.holds) == 0 {
		s.failed, s.reported = false, false
		return
	}
	s.files.discardBefore(from)
	large := l.bytes > max(l.budget.idleLimit(), l.budget.limit(l.bytes)/4)
	next := max(from, l.first, s.files.end())
	if !large || next > min(l.first+1, l.applied) || s.writing || s.failed && l.now()-s.failedAt < spillRetry {
		return
	}
	if s.files == nil {
		s.files = newSpill(s.dir, l.anchor, l.first)
	}
	s.writing = true
	go l.spillUpTo(s.files, l.applied)
}

// spillUpTo writes entries to disk without holding l.mu.
func (l *log) spillUpTo(files *spill, last uint64) {
	entries, err := l.unspilled(files, last)
	for len(entries) > 0 {
		var b spillBlock
		b, err = files.write(entries)
		for i := range entries {
			bufpool.Release(entries[i].Data)
		}
		if err != nil {
			break
		}
		l.mu.Lock()
		files.add(b)
		l.mu.Unlock()
		l.shrink()
		entries, err = l.unspilled(files, last)
	}
	l.mu.Lock()
	s := &l.spill
	s.writing, s.failed, s.failedAt = false, err != nil && s.files == files, l.now()
	first := s.failed && !s.reported
	s.reported = s.reported || first
	l.mu.Unlock()
	if first {
		s.report(err)
	}
	l.shrink()
}

// unspilled returns the entries of the next block, which all have one term. The caller must release their data.
func (l *log) unspilled(files *spill, last uint64) (entries []raft.Log, err error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.spill.files != files || files.next < l.first {
		return nil, nil
	}
	if _, limit := l.heldFrom(); files.bytes > limit {
		return nil, errSpillLimit
	}
	for i, size := files.next, int64(0); i <= min(last, l.last()) && len(entries) < maxAppend && size < spillBlockBytes; i++ {
		e := l.entries.at(int(i - l.first))
		if len(entries) > 0 && e.Term != entries[0].Term {
			break
		}
		bufpool.Retain(e.Data)
		entries, size = append(entries, *e), size+cost(e)
	}
	return entries, nil
}

// onlyInSpill reports whether the log has spilled entries, and an entry is not in memory.
func (l *log) onlyInSpill(index uint64) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.spill.files != nil && index < l.first
}

// pacedLimit returns the part of limit that the log may use now. If it cannot spill, the second half becomes available
// as the snapshot progresses. Writers then slow down evenly instead of stopping. l.mu must be held.
func (l *log) pacedLimit(limit int64) int64 {
	if len(l.holds) == 0 || l.spill.works() {
		return limit
	}
	done := 1.0
	for h := range l.holds {
		if h.progress != nil && !h.expendable() {
			done = min(done, h.progress())
		}
	}
	return int64(float64(limit) * (1 + done) / 2)
}
