package wal

import (
	"encoding/binary"
	"errors"
	"sync"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/internal/errtext"
)

// errNotFound has the text by which Raft knows it.
var errNotFound = errors.New("not found")

// Store is the log, term and vote of one replica: raft.LogStore and raft.StableStore.
//
// All its fields belong to the WAL and are guarded by WAL.mu. Changing first or entries also takes
// index, which is enough to read them. WAL.mu is held during writes, so readers would hang with the disk.
//
//	entries.at(i) is where the entry of index first + i lies
type Store struct {
	wal     *WAL
	key     Key
	index   sync.RWMutex
	first   uint64
	entries places
	values  map[string]value
	// loose are the entries found by Open, in any order: copies of compaction lie
	// behind later ones. Nil after it.
	loose map[uint64]place
}

// place is where a record lies, frame and all.
type place struct {
	segment *segment
	at      int64
	size    int64
}

type value struct {
	bytes   []byte
	place   place
	written int64 // WAL.written with it
}

func (s *Store) last() uint64 {
	if s.entries.len() == 0 {
		return 0
	}
	return s.first + uint64(s.entries.len()) - 1
}

// FirstIndex implements raft.LogStore.
func (s *Store) FirstIndex() (uint64, error) {
	s.index.RLock()
	defer s.index.RUnlock()
	if s.entries.len() == 0 {
		return 0, nil
	}
	return s.first, nil
}

// LastIndex implements raft.LogStore.
func (s *Store) LastIndex() (uint64, error) {
	s.index.RLock()
	defer s.index.RUnlock()
	return s.last(), nil
}

func (s *Store) placeOf(index uint64) (p place, found bool) {
	s.index.RLock()
	defer s.index.RUnlock()
	if s.entries.len() == 0 || index < s.first || index > s.last() {
		return p, false
	}
	return s.entries.at(int(index - s.first)), true
}

// GetLog implements raft.LogStore.
func (s *Store) GetLog(index uint64, out *raft.Log) error {
	// A segment is removed only when its live records were copied: look again then.
	for {
		p, found := s.placeOf(index)
		if !found {
			return raft.ErrLogNotFound
		}
		body, err := p.read()
		if errors.Is(err, errRemoved) {
			continue
		}
		if err != nil {
			return err
		}
		r, err := decode(body)
		if err != nil {
			return err
		}
		*out = r.entry
		return nil
	}
}

// BytesAfter returns the size of the entries that follow an index. It blocks appends while it visits each of them.
func (s *Store) BytesAfter(index uint64) (bytes int64) {
	s.index.RLock()
	defer s.index.RUnlock()
	for _, p := range s.entries.between(int(max(index+1, s.first)-s.first), s.entries.len()) {
		bytes += p.size
	}
	return bytes
}

// StoreLog implements raft.LogStore.
func (s *Store) StoreLog(e *raft.Log) error { return s.StoreLogs([]*raft.Log{e}) }

// StoreLogs implements raft.LogStore. It returns when the entries are as safe as Sync says.
func (s *Store) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 0 {
		return nil
	}
	if err := s.wal.refuses(); err != nil {
		return err
	}
	b := bufpool.Get(max(encodedSize(entries), bufpool.Smallest))
	defer bufpool.Release(b)
	from, to := s.displaced(entries[0].Index)
	if to > 0 {
		b = appendDelete(b, s.key, from, to)
	}
	head := len(b)
	r, sizes := records{encoded: b}, make([]int, 0, 64)
	for _, e := range entries {
		sizes = append(sizes, r.addEntry(s.key, e))
	}
	return s.wal.appendParts(r.appendParts(make([][]byte, 0, 1)), asTold, func(p place) {
		if to > 0 {
			s.cut(from, to)
			p.at += p.segment.stored(int64(head))
		}
		for i, e := range entries {
			p.size = p.segment.stored(int64(sizes[i]))
			s.put(e.Index, p)
			p.at += p.size
		}
	})
}

// CopiesEntries declares that the data of an entry may be reused after StoreLogs has returned.
func (s *Store) CopiesEntries() {}

// displaced is what an entry takes the place of, with all behind it, or what does not lead
// up to it, being before a snapshot; to is 0 if it follows the last one. An entry is there
// already if the sync of its first write has failed. One goroutine at a time stores entries
// of a replica.
func (s *Store) displaced(index uint64) (from, to uint64) {
	s.wal.mu.Lock()
	defer s.wal.mu.Unlock()
	last := s.last()
	switch {
	case s.entries.len() == 0 || index == last+1:
		return 0, 0
	case index > last || index < s.first:
		return s.first, last
	}
	return index, last
}

// put sets where an entry lies. It must be called with wal.mu held.
func (s *Store) put(index uint64, p place) {
	s.index.Lock()
	defer s.index.Unlock()
	p.segment.live += p.size
	switch {
	case s.entries.len() == 0:
		s.first = index
		s.entries.push(p)
	case index == s.last()+1:
		s.entries.push(p)
	default:
		old := s.entries.replace(int(index-s.first), p)
		old.segment.live -= old.size
	}
}

// DeleteRange implements raft.LogStore: a beginning or an end of the log. What
// would be left behind a hole goes too.
func (s *Store) DeleteRange(from, to uint64) error {
	s.wal.mu.Lock()
	if s.entries.len() == 0 || to < s.first || from > s.last() {
		s.wal.mu.Unlock()
		return nil
	}
	if from > s.first {
		to = s.last()
	}
	s.wal.mu.Unlock()
	err := s.wal.append(appendDelete(nil, s.key, from, to), whenever, func(place) { s.cut(from, to) })
	s.wal.tidy()
	return err
}

// cut forgets a range at one of the log's ends. It must be called with wal.mu held.
func (s *Store) cut(from, to uint64) {
	s.index.Lock()
	defer s.index.Unlock()
	if s.entries.len() == 0 {
		return
	}
	from, to = max(from, s.first), min(to, s.last())
	if from > to {
		return
	}
	for _, p := range s.entries.between(int(from-s.first), int(to-s.first+1)) {
		p.segment.live -= p.size
	}
	if from > s.first {
		s.entries.keep(int(from - s.first))
		return
	}
	s.entries.dropFirst(int(to - s.first + 1))
	s.first = to + 1
}

// settle makes the log of what Open has found.
func (s *Store) settle() error {
	s.first = ^uint64(0)
	for index := range s.loose {
		s.first = min(s.first, index)
	}
	for i := range uint64(len(s.loose)) {
		p, found := s.loose[s.first+i]
		if !found {
			return errtext.Reword(ErrCorrupt, "some WAL entries are missing (Raft group %d)", s.key.Group)
		}
		s.entries.push(p)
		p.segment.live += p.size
	}
	s.loose = nil
	return nil
}

// Set implements raft.StableStore. It is synced in every mode: a vote that is forgotten is given twice.
func (s *Store) Set(key, val []byte) error {
	err := s.write(string(key), val)
	if spare := s.wal.opts.Spare; errors.Is(err, syscall.ENOSPC) && spare != nil && spare() {
		err = s.write(string(key), val)
	}
	return err
}

func (s *Store) write(name string, val []byte) error {
	b, kept := appendValue(nil, s.key, name, val), append([]byte(nil), val...)
	return s.wal.append(b, atOnce, func(p place) {
		p.size = p.segment.stored(int64(len(b)))
		s.set(name, kept, p)
	})
}

const droppedKey = "dropped"

// Dropped reports whether WAL.Drop was interrupted, so that the log may lack its snapshot.
func (s *Store) Dropped() bool {
	_, err := s.Get([]byte(droppedKey))
	return err == nil
}

func (s *Store) set(name string, val []byte, p place) {
	if old, ok := s.values[name]; ok {
		old.place.segment.live -= old.place.size
	}
	p.segment.live += p.size
	s.values[name] = value{val, p, s.wal.written}
}

// Get implements raft.StableStore. A value of which the sync has failed is synced first:
// nobody may be told of a vote that could be forgotten.
func (s *Store) Get(key []byte) ([]byte, error) {
	s.wal.mu.Lock()
	v, ok := s.values[string(key)]
	s.wal.mu.Unlock()
	if !ok {
		return nil, errNotFound
	}
	if err := s.wal.syncTo(v.written); err != nil {
		return nil, err
	}
	return v.bytes, nil
}

// SetUint64 implements raft.StableStore.
func (s *Store) SetUint64(key []byte, val uint64) error {
	if old, err := s.GetUint64(key); err == nil && old == val {
		return nil
	}
	return s.Set(key, binary.LittleEndian.AppendUint64(nil, val))
}

// GetUint64 implements raft.StableStore.
func (s *Store) GetUint64(key []byte) (uint64, error) {
	b, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(b) != 8 {
		return 0, errtext.Reword(ErrCorrupt, "the WAL's %s record is corrupt", key)
	}
	return binary.LittleEndian.Uint64(b), nil
}

// forget takes all its records out of the count. It must be called with wal.mu held.
func (s *Store) forget() {
	if s.entries.len() > 0 {
		s.cut(s.first, s.last())
	}
	for _, v := range s.values {
		v.place.segment.live -= v.place.size
	}
	s.values = map[string]value{}
}
