package group

import (
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// phantomType makes Raft stop the process if it ever came to apply a phantom.
const phantomType = raft.LogType(255)

// minTrim keeps the first entries of a young group: a snapshot is then of an
// entry behind the first, whose index alone is never taken for an anchor.
const minTrim = 3

// entryOverhead is what an entry costs beside its bytes.
const entryOverhead = 128

// log is Raft's log: wholly in memory, or the tail in memory of one on disk.
//
// Raft thinks that a log begins where a snapshot ended. Here a snapshot can be
// taken at any moment (snapshot.go), so a log in memory drops its head on its
// own, by bytes, as far as entries are applied and nobody holds them:
//
//	index of entries.at(i) = first + i
//	anchor.index = first - 1   its term is kept, since it is asked for
//	first <= applied + 1
//	first <= every hold        or the first index on disk or in the spill
//
// After an install the log is empty behind its anchor, the last entry that the
// snapshot covers. Raft still believes in the log's old end (it cannot be told
// otherwise), so the indexes from the anchor to that end are answered as
// phantoms of term 0, which match nothing: Raft then cuts them off by itself.
// The same goes for an end that was cut off when the disk did not take what was
// to follow. While there are phantoms, the replica does not campaign.
type log struct {
	budget *Budget
	disk   raft.LogStore // nil: in memory only
	queue  *applyQueue   // nil without a disk
	// hidesFirst makes Raft send a new replica a snapshot although the disk has the whole log. Replaying the
	// log would pass through earlier states, which may need more memory than the replica's node has.
	hidesFirst bool
	// storingSince is when Raft's main thread began to write entries to the disk, or 0. It does nothing else meanwhile.
	storingSince atomic.Int64
	now          func() time.Duration
	// offered is the last index passed to StoreLogs. A leader may send an entry before its disk has it.
	offered atomic.Uint64
	// awaitSpace is called when the disk is full. It reports whether to retry the write.
	awaitSpace func() bool

	room      func()            // bytes went: who waits for room may go on
	onStoring func([]*raft.Log) // entries are about to be written to the disk
	onStored  func([]*raft.Log)
	retention func(first, applied uint64) retention // called with mu held
	// unreadable is told of an entry that the disk cannot read; false: Raft takes the error.
	unreadable func(error) bool

	// deleting is held while entries are deleted from the disk, and is taken before mu. Event loops
	// take mu, so its holder must not wait for the disk.
	deleting sync.RWMutex

	mu           sync.RWMutex
	entries      ring
	first        uint64 // of entries.at(0); meaningless when empty
	bytes        int64
	applied      uint64
	holds        map[*hold]struct{}
	spill        spillState
	anchor       position
	base         uint64 // what the last install covered: Raft knows its term, and may ask for what follows
	firstPhantom uint64 // first phantom index
	lastPhantom  uint64 // last phantom index; 0: none
	cut          uint64 // where the log ended before Raft cut its end off, until something follows

	// These fields schedule the snapshots of a log on disk (snapshot_loop.go).
	since   int64         // bytes appended since the last snapshot began
	due     int64         // the value of since that wakes the loop; 0 until the loop has computed it
	covered uint64        // a snapshot has replaced the entries up to this index
	grown   chan struct{} // wakes the loop
}

type position struct{ index, term uint64 }

// hold keeps all entries from an index on.
type hold struct {
	from uint64
	peer atomic.Pointer[peer] // that is resynced from there; nil until the snapshot is being sent

	sent     atomic.Int64   // bytes of the snapshot
	progress func() float64 // see measuredSnapshot; may be nil
}

func (h *hold) expendable() bool {
	p := h.peer.Load()
	return p != nil && p.expendable.Load()
}

func newLog(b *Budget, disk raft.LogStore) *log {
	b.groups.Add(1)
	return &log{
		budget: b, disk: disk, holds: map[*hold]struct{}{}, grown: make(chan struct{}, 1),
		room: func() {}, onStoring: func([]*raft.Log) {}, onStored: func([]*raft.Log) {},
		retention: func(uint64, uint64) retention { return retention{} },
		now:       func() time.Duration { return 0 }, awaitSpace: func() bool { return false },
	}
}

func (l *log) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cutHead(l.entries.n)
	clear(l.holds)
	l.updateSpill()
	l.budget.groups.Add(-1)
}

func cost(e *raft.Log) int64 { return int64(len(e.Data)+len(e.Extensions)) + entryOverhead }

func (l *log) last() uint64 {
	if l.entries.n == 0 {
		return 0
	}
	return l.first + uint64(l.entries.n) - 1
}

// FirstIndex implements raft.LogStore.
func (l *log) FirstIndex() (uint64, error) {
	if l.disk != nil {
		return l.disk.FirstIndex()
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.entries.n == 0 {
		return 0, nil
	}
	return l.first, nil
}

// LastIndex implements raft.LogStore.
func (l *log) LastIndex() (uint64, error) {
	if l.disk != nil {
		return l.disk.LastIndex()
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.last(), nil
}

// GetLog implements raft.LogStore.
func (l *log) GetLog(index uint64, out *raft.Log) error {
	switch {
	case l.queue.lags(index) && callerPurpose() == forQueue && l.queue.substitute(index, out), l.getFromMemory(index, out):
		return nil
	case l.disk != nil && (index > 1 || !l.hidesFirst) && callerPurpose() != forOther:
		return l.getUnloaded(index, out)
	}
	return l.getOld(index, out)
}

func (l *log) getFromMemory(index uint64, out *raft.Log) (found bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	switch {
	case l.entries.n > 0 && index >= l.first && index <= l.last():
		*out = *l.entries.at(int(index - l.first))
	case l.lastPhantom > 0 && index >= l.firstPhantom && index <= l.lastPhantom:
		*out = raft.Log{Index: index, Type: phantomType}
	case index > 1 && l.spill.files.termAt(index) != 0:
		*out = raft.Log{Index: index, Term: l.spill.files.termAt(index), Extensions: unloadedMark}
	default:
		return false
	}
	return true
}

// recent is GetLog of what memory has, with the data as they were proposed.
func (l *log) recent(index uint64) (e raft.Log, ok bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.entries.n == 0 || index < l.first || index > l.last() {
		return e, false
	}
	return *l.entries.at(int(index - l.first)), true
}

// storedEnd is up to where StoreLogs has stored the log, as far as memory tells; 0: it does not.
func (l *log) storedEnd() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.last()
}

// getOld is GetLog for what memory does not have. The anchor is told by its term alone,
// and only where the entry itself is nowhere. It is marked as unloaded, so it is never sent.
func (l *log) getOld(index uint64, out *raft.Log) error {
	l.deleting.RLock()
	defer l.deleting.RUnlock()
	l.mu.RLock()
	applied, anchor := l.applied, l.anchor
	l.mu.RUnlock()
	if index == 1 && l.hidesFirst && applied >= minTrim {
		return raft.ErrLogNotFound
	}
	if l.disk != nil {
		switch err := l.disk.GetLog(index, out); {
		case err == nil:
			return nil
		case errors.Is(err, raft.ErrLogNotFound):
		case l.unreadable(err):
			*out = raft.Log{Index: index, Type: raft.LogNoop} // the replica is silent, and applies nothing more
			return nil
		default:
			return err
		}
	}
	if index != anchor.index || index <= 1 { // 1 may be asked for to be sent
		return raft.ErrLogNotFound
	}
	*out = raft.Log{Index: index, Term: anchor.term, Type: raft.LogNoop, Extensions: unloadedMark}
	return nil
}

// termAt returns the term of an entry, 0 if it is not here.
func (l *log) termAt(index uint64) uint64 {
	var e raft.Log
	if l.GetLog(index, &e) != nil {
		return 0
	}
	return e.Term
}

// StoreLog implements raft.LogStore.
func (l *log) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

// StoreLogs implements raft.LogStore.
func (l *log) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 0 {
		return nil
	}
	l.offered.Store(entries[len(entries)-1].Index)
	if l.disk != nil {
		l.shareWithDisk(entries)
		if err := l.writeToDisk(entries); err != nil {
			l.refused(entries[0].Index)
			return err
		}
	}
	l.append(entries)
	l.onStored(entries)
	return nil
}

// refused says that the disk did not take an entry. If Raft has just cut off the log's end for
// it, it believes in that end still, and would later store what comes behind.
func (l *log) refused(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cut >= index {
		l.firstPhantom, l.lastPhantom = index, l.cut
	}
}

func (l *log) append(entries []*raft.Log) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = 0
	if next := entries[0].Index; l.entries.n > 0 && next != l.last()+1 {
		l.cutHead(l.entries.n) // behind a snapshot: what was before has no use
	}
	if l.entries.n == 0 {
		l.first = entries[0].Index
	}
	var added int64
	for _, e := range entries {
		l.entries.push(raft.Log{Index: e.Index, Term: e.Term, Type: e.Type, Data: e.Data, Extensions: e.Extensions})
		added += cost(e)
		retainData(e)
	}
	l.count(added)
	l.trim()
	l.growLocked(added)
}

// grow counts bytes on disk and says when a snapshot is due.
func (l *log) grow(by int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.growLocked(by)
}

func (l *log) growLocked(by int64) {
	l.since += by
	if l.disk == nil || l.since < l.due {
		return
	}
	select {
	case l.grown <- struct{}{}:
	default:
	}
}

// setDue sets the growth at which a snapshot is due, and returns the growth so far.
func (l *log) setDue(due int64) (since int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.due = due
	return l.since
}

// DeleteRange implements raft.LogStore. Raft cuts off the end where it conflicts with a leader's,
// and the head after a snapshot on disk. The head stays until deleteCovered or trim drops it.
func (l *log) DeleteRange(from, to uint64) error {
	l.deleting.Lock()
	defer l.deleting.Unlock()
	l.mu.RLock()
	end := max(l.last(), l.lastPhantom)
	l.mu.RUnlock()
	if l.disk != nil {
		last, err := l.disk.LastIndex()
		if err != nil {
			return err
		}
		end = max(end, last)
	}
	if to >= end {
		return l.deleteEnd(from, to)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.covered = to
	return nil
}

// deleteStep limits the entries per deletion, because the disk's log blocks appends while it visits them.
const deleteStep = 1 << 17

// deleteCovered deletes the entries on disk that a snapshot has replaced and no resync holds.
func (l *log) deleteCovered() error {
	l.deleting.Lock()
	defer l.deleting.Unlock()
	l.mu.RLock()
	to := l.covered
	for h := range l.holds {
		to = min(to, h.from-1)
	}
	l.mu.RUnlock()

	from, err := l.disk.FirstIndex()
	for ; err == nil && from > 0 && from <= to; from += deleteStep {
		err = l.disk.DeleteRange(from, min(to, from+deleteStep-1))
	}
	return err
}

func (l *log) deleteEnd(from, to uint64) error {
	if l.disk != nil {
		if err := l.disk.DeleteRange(from, to); err != nil {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.disk != nil && from <= l.anchor.index {
		l.anchor = position{} // the entry is gone
	}
	l.cut = to
	if l.lastPhantom >= from {
		l.lastPhantom = max(from, 1) - 1
	}
	if l.lastPhantom < l.firstPhantom {
		l.lastPhantom = 0
	}
	if l.entries.n == 0 || from > l.last() {
		return nil
	}
	l.cutEnd(int(max(from, l.first) - l.first))
	return nil
}

// cutEnd keeps the first n entries.
func (l *log) cutEnd(n int) {
	var freed int64
	for i := n; i < l.entries.n; i++ {
		freed += cost(l.entries.at(i))
		l.dropData(l.entries.at(i))
	}
	l.entries.keep(n)
	l.count(-freed)
}

// cutHead drops the first n entries.
func (l *log) cutHead(n int) {
	var freed int64
	for i := range n {
		freed += cost(l.entries.at(i))
		l.dropData(l.entries.at(i))
	}
	if n > 0 {
		last := l.entries.at(n - 1)
		l.anchor = position{last.Index, last.Term}
	}
	l.entries.dropFirst(n)
	l.first += uint64(n)
	l.count(-freed)
}

func (l *log) count(delta int64) {
	l.bytes += delta
	l.budget.used.Add(delta)
}

// trim drops the head down to what is to be kept. It must be called with mu held.
func (l *log) trim() { l.trimTo(math.MaxInt64) }

// trimTo is trim that keeps no more than most bytes of what may go.
func (l *log) trimTo(most int64) {
	defer l.updateSpill()
	if l.applied < minTrim && l.disk == nil || l.bytes <= min(most, l.budget.idleLimit()) {
		return
	}
	keep, end := l.kept()
	keep = min(keep, most)
	n, bytes := 0, l.bytes
	for bytes > keep && n < l.entries.n && l.first+uint64(n) < end {
		bytes -= cost(l.entries.at(n))
		n++
	}
	if l.disk == nil && n > 0 && l.first+uint64(n)-1 == l.base+1 {
		// The first entry behind a snapshot may be asked for to be sent: it goes with the next.
		if n++; n > l.entries.n || l.base+2 >= end {
			return
		}
	}
	if n > 0 {
		l.cutHead(n)
	}
}

// kept tells how many bytes the log keeps, and from which entry on it keeps all. It must be called with mu held.
func (l *log) kept() (bytes int64, from uint64) {
	bytes, from = l.budget.idleLimit(), l.applied+1
	if l.disk != nil {
		return bytes, l.neededSoon() // all is on disk, also what is held (deleteCovered)
	}
	r := l.retention(l.first, l.applied)
	if r.from != 0 {
		from = min(from, r.from)
	}
	for h := range l.holds {
		if h.expendable() && !l.spill.works() {
			r.stalled = true
		} else {
			from = min(from, max(h.from, l.spill.files.end()))
		}
	}
	if r.stalled {
		bytes = max(bytes, l.budget.limit(l.bytes)/2)
	}
	return bytes, from
}

// neededSoon returns the first entry that a log on disk keeps in memory, because reading it back would make a
// second copy. Raft reads an entry to apply it, to send it, and for its term when it sends the next one.
// Apart from that first entry, the log stays within its idle limit. It must be called with mu held.
func (l *log) neededSoon() uint64 {
	if l.entries.n == 0 {
		return 0
	}
	needed := l.applied
	if r := l.retention(l.first, l.applied); r.from != 0 {
		needed = min(needed, r.from-1)
	}
	from, room := l.last(), l.budget.idleLimit()
	for ; from > max(needed, l.first); from-- {
		if room -= cost(l.entries.at(int(from - l.first))); room < 0 {
			break
		}
	}
	return from
}

// reached says that the machine has applied so far.
func (l *log) reached(index uint64) {
	l.mu.Lock()
	l.applied = index
	l.mu.Unlock()
	l.shrink()
}

// shrink drops what nobody needs any more.
func (l *log) shrink() {
	l.mu.Lock()
	before := l.bytes
	l.trim()
	freed := l.bytes < before
	l.mu.Unlock()
	if freed {
		l.room()
	}
}

// fits reports whether so many bytes more keep the log within its bound. What
// is needed by nobody goes first; an empty log takes an entry of any size.
func (l *log) fits(more int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	limit := l.pacedLimit(l.budget.limit(l.bytes))
	if l.disk != nil || l.bytes+more <= limit {
		return true
	}
	l.trimTo(limit - more)
	return l.bytes+more <= limit || l.bytes <= limit/8
}

// installed says that a snapshot up to an entry has replaced the state: the
// entries before it are of no use, and those after it did not follow it.
func (l *log) installed(at position) error {
	l.deleting.Lock()
	defer l.deleting.Unlock()
	var end uint64
	if l.disk != nil {
		first, _ := l.disk.FirstIndex()
		if end, _ = l.disk.LastIndex(); end > 0 {
			if err := l.disk.DeleteRange(first, end); err != nil {
				return err
			}
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	end = max(end, l.last(), l.lastPhantom)
	l.cutHead(l.entries.n)
	l.anchor, l.applied, l.lastPhantom, l.base = at, at.index, 0, at.index
	l.since, l.due = 0, 0
	if end > at.index {
		l.firstPhantom, l.lastPhantom = at.index+1, end
	}
	return nil
}

// hasPhantoms reports phantoms: Raft believes in entries that are not here.
func (l *log) hasPhantoms() bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.lastPhantom > 0
}

func (l *log) hold(from uint64, snap Snapshot) *hold {
	h := &hold{from: from}
	if m, ok := snap.(measuredSnapshot); ok {
		h.progress = m.Progress
	}
	l.deleting.RLock()
	defer l.deleting.RUnlock()
	l.mu.Lock()
	l.holds[h] = struct{}{}
	l.mu.Unlock()
	return h
}

// move lets go of what is before an index.
func (l *log) move(h *hold, from uint64) {
	l.mu.Lock()
	h.from = max(h.from, from)
	l.trim()
	l.mu.Unlock()
	l.room()
}

func (l *log) release(h *hold) {
	l.mu.Lock()
	delete(l.holds, h)
	l.trim()
	l.mu.Unlock()
	l.room()
}

func (l *log) size() int64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.bytes
}

// lastConfiguration returns the index of the last configuration among the entries in memory; 0: none.
func (l *log) lastConfiguration() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for i := l.entries.n - 1; i >= 0; i-- {
		if l.entries.at(i).Type == raft.LogConfiguration {
			return l.entries.at(i).Index
		}
	}
	return 0
}

// tail returns the last entry that is truly here, or that a snapshot covers.
func (l *log) tail() position {
	l.mu.RLock()
	end := l.anchor
	if n := l.entries.n; n > 0 {
		end = position{l.entries.at(n - 1).Index, l.entries.at(n - 1).Term}
	}
	l.mu.RUnlock()
	if l.disk == nil {
		return end
	}
	if last, err := l.disk.LastIndex(); err == nil && last > end.index {
		return position{last, l.termAt(last)}
	}
	return end
}
