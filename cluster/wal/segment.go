package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/errtext"
)

var (
	errRemoved  = errors.New("the requested WAL segment file has been deleted")
	errUnsynced = errors.New("an earlier fsync failed")
)

// segment is one file. What is not guarded by its own mutex is by WAL.mu.
//
//	head <= safe <= size
type segment struct {
	number uint64
	path   string
	cipher *atrest.Cipher // nil: it is in the clear
	head   int64          // where the first record begins
	size   int64          // written
	safe   int64          // a sync has covered all before it
	live   int64          // bytes of records that are still wanted
	torn   bool           // bytes of a failed write stand behind size

	reserved int64 // zeros stand between size and it, if it is the larger (reserve.go)
	cramped  bool  // there was no room to reserve: it is not tried again

	syncing  sync.Mutex  // one sync at a time, since only one is told of an error; comes after WAL.mu
	unsynced atomic.Bool // it failed: see rewrite; changed with syncing held

	mu   sync.RWMutex // guards what follows, and the writing of safe
	file File         // nil: removed
	lost []byte       // safe to size, as it was when a sync failed
}

func segmentPath(dir string, number uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%016x.wal", number))
}

func newSegment(path string, number uint64, c *atrest.Cipher) *segment {
	head := int64(headerSize)
	if c != nil {
		head += int64(atrest.HeaderSize)
	}
	return &segment{number: number, path: path, cipher: c, head: head, size: head, safe: head}
}

func createSegment(fs FS, dir string, number uint64, keys *atrest.Ring) (*segment, error) {
	s := newSegment(segmentPath(dir, number), number, keys.New())
	f, err := fs.OpenFile(s.path, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return nil, err
	}
	s.file = f
	if err = s.writeHeader(); err == nil {
		err = fs.SyncDir(dir)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close(), fs.Remove(s.path))
	}
	return s, nil
}

// writeHeader writes and syncs the beginning of a file that has just been opened.
func (s *segment) writeHeader() error {
	if _, err := s.file.Write(binary.LittleEndian.AppendUint64(append(s.cipher.Header(), magic...), s.number)); err != nil {
		return err
	}
	return s.file.Sync()
}

// write puts bytes at the end. If it fails, nothing of them stays.
func (s *segment) write(parts ...[]byte) error {
	if s.torn {
		if err := s.file.Truncate(s.size); err != nil {
			return err
		}
		s.torn, s.reserved = false, 0
	}
	end := s.size
	for _, b := range parts {
		if _, err := s.file.WriteAt(b, end); err != nil {
			s.torn, s.reserved = s.file.Truncate(s.size) != nil, 0
			return err
		}
		end += int64(len(b))
	}
	s.size = end
	return nil
}

func (s *segment) read(at, size int64) ([]byte, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.file == nil {
		return nil, errRemoved
	}
	b := make([]byte, size)
	if s.lost != nil && at >= s.safe {
		copy(b, s.lost[at-s.safe:])
		return b, nil
	}
	_, err := s.file.ReadAt(b, at)
	return b, err
}

// sync makes what was written last. A segment that is gone was copied and synced.
func (s *segment) sync() error {
	s.syncing.Lock()
	defer s.syncing.Unlock()
	s.mu.RLock()
	defer s.mu.RUnlock()
	switch {
	case s.file == nil:
		return nil
	case s.unsynced.Load():
		return errUnsynced
	}
	err := s.file.Sync()
	if err != nil {
		s.unsynced.Store(true)
	}
	return err
}

// covered notes up to where a sync has reached.
func (s *segment) covered(size int64) {
	s.mu.Lock()
	s.safe = max(s.safe, size)
	s.mu.Unlock()
}

// keepLost keeps what a failed sync may have lost. The system tells of that once, and may
// forget then which bytes it has not brought to the disk (fsync(2), EIO): a later sync would
// report that all is well. So they must be written again.
func (s *segment) keepLost() error {
	if s.lost != nil || !s.unsynced.Load() { // or written again since
		return nil
	}
	b, err := s.read(s.safe, s.size-s.safe)
	if err != nil {
		return err
	}
	for rest := b; len(rest) > 0; {
		_, size, err := next(rest)
		if err != nil {
			return errtext.Reword(errors.Join(ErrCorrupt, err), "%s is corrupt after a failed fsync (%v)", s.path, err)
		}
		rest = rest[size:]
	}
	s.mu.Lock()
	s.lost = b
	s.mu.Unlock()
	return nil
}

// rewrite writes again what a failed sync may have lost, and syncs it.
func (s *segment) rewrite() error {
	if !s.unsynced.Load() {
		return nil // writes go on while a sync runs
	}
	s.syncing.Lock()
	defer s.syncing.Unlock()
	if err := s.keepLost(); err != nil {
		return err
	}
	if _, err := s.file.WriteAt(s.lost, s.safe); err != nil {
		return err
	}
	if err := s.file.Sync(); err != nil {
		return err
	}
	s.mu.Lock()
	s.lost, s.safe = nil, s.size
	s.mu.Unlock()
	s.unsynced.Store(false)
	return nil
}

// read returns the record's body, checked.
func (p place) read() ([]byte, error) {
	b, err := p.segment.read(p.at, p.size)
	if err != nil {
		return nil, err
	}
	body, _, err := next(b)
	if err == nil {
		body, err = p.segment.open(body, p.at)
	}
	if err != nil {
		return nil, corruptAt(p.segment.path, p.at, err)
	}
	return body, nil
}

func (s *segment) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.file == nil {
		return nil
	}
	err := s.file.Close()
	s.file = nil
	return err
}
