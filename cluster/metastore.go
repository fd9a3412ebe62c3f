package cluster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/meta"
)

// metaStore keeps the meta group's log, term and vote in one file, each write
// fsynced: the group has few entries, and what it promised must outlive any crash.
//
// Its values may be encrypted, each at its bucket and key. Then the cipher's header is a value, too.
type metaStore struct {
	path string
	keys *atrest.Ring

	mu     sync.RWMutex // held while the file is replaced: see renew
	db     *bbolt.DB
	cipher *atrest.Cipher // nil: the values are in the clear
	moved  bool           // another file has the name, and that is not sure to last
}

var (
	logBucket   = []byte("log")
	votesBucket = []byte("stable")
	cipherKey   = []byte("encryption") // in votesBucket
)

var _ raft.LogStore = (*metaStore)(nil)
var _ raft.StableStore = (*metaStore)(nil)

func openMetaStore(path string, keys *atrest.Ring) (*metaStore, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: time.Second, FreelistType: bbolt.FreelistMapType})
	if errors.Is(err, bbolt.ErrTimeout) {
		return nil, fmt.Errorf("cluster: %s is %w", path, errInUse)
	}
	if err != nil {
		return nil, fmt.Errorf("cluster: %s: %w", path, err)
	}
	s := &metaStore{path: path, keys: keys, db: db}
	if err := db.Update(s.prepare); err != nil {
		return nil, errors.Join(fmt.Errorf("cluster: %s: %w", path, err), db.Close())
	}
	return s, nil
}

// prepare makes the buckets of a new file, and finds the cipher.
func (s *metaStore) prepare(tx *bbolt.Tx) error {
	if votes := tx.Bucket(votesBucket); votes != nil {
		var err error
		s.cipher, err = s.keys.Open(votes.Get(cipherKey), s.path)
		return err
	}
	_, err := tx.CreateBucketIfNotExists(logBucket)
	votes, err2 := tx.CreateBucketIfNotExists(votesBucket)
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	if s.cipher = s.keys.New(); s.cipher == nil {
		return nil
	}
	return votes.Put(cipherKey, s.cipher.Header())
}

// Close closes the file.
func (s *metaStore) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.db.Close()
}

// view and update run a transaction on the file as it is now.
func (s *metaStore) view(f func(*bbolt.Tx) error) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.db.View(f)
}

func (s *metaStore) update(f func(*bbolt.Tx) error) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.db.Update(f)
}

// put sets a value. It must be called with mu held.
func (s *metaStore) put(tx *bbolt.Tx, bucket, key, val []byte) error {
	if s.cipher != nil {
		val = s.cipher.Seal(nil, val, slices.Concat(bucket, key))
	}
	return tx.Bucket(bucket).Put(key, val)
}

// text is what a value was before put. It must be called with mu held.
func (s *metaStore) text(bucket, key, val []byte) ([]byte, error) {
	if s.cipher == nil || val == nil {
		return val, nil
	}
	b, err := s.cipher.Unseal(nil, val, slices.Concat(bucket, key))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errDamaged, err)
	}
	return b, nil
}

func indexKey(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }

// check goes through all that is in the file.
func (s *metaStore) check() error {
	return s.view(func(tx *bbolt.Tx) error {
		next := uint64(0)
		err := tx.Bucket(logBucket).ForEach(func(k, b []byte) error {
			b, err := s.text(logBucket, k, b)
			if err != nil {
				return err
			}
			if len(k) != 8 || len(b) < 13 || next != 0 && binary.BigEndian.Uint64(k) != next {
				return errDamaged
			}
			next = binary.BigEndian.Uint64(k) + 1
			ext := int(binary.BigEndian.Uint32(b[9:]))
			if len(b) < 13+ext {
				return errDamaged
			}
			if data := b[13+ext:]; raft.LogType(b[8]) == raft.LogCommand && ext == 0 && len(data) > 8 {
				if _, err := meta.Decode(data[8:]); err != nil {
					return fmt.Errorf("%w: %w", errDamaged, err)
				}
			}
			return nil
		})
		return errors.Join(err, tx.Bucket(votesBucket).ForEach(func(k, b []byte) error {
			if bytes.Equal(k, cipherKey) {
				return nil
			}
			_, err := s.text(votesBucket, k, b)
			return err
		}))
	})
}

// FirstIndex is the oldest entry's, 0 for an empty log.
func (s *metaStore) FirstIndex() (uint64, error) {
	return s.end((*bbolt.Cursor).First)
}

// LastIndex is the newest entry's, 0 for an empty log.
func (s *metaStore) LastIndex() (uint64, error) {
	return s.end((*bbolt.Cursor).Last)
}

func (s *metaStore) end(move func(*bbolt.Cursor) ([]byte, []byte)) (index uint64, err error) {
	err = s.view(func(tx *bbolt.Tx) error {
		if k, _ := move(tx.Bucket(logBucket).Cursor()); k != nil {
			index = binary.BigEndian.Uint64(k)
		}
		return nil
	})
	return index, err
}

// GetLog reads one entry.
func (s *metaStore) GetLog(index uint64, log *raft.Log) error {
	return s.view(func(tx *bbolt.Tx) error {
		b, err := s.text(logBucket, indexKey(index), tx.Bucket(logBucket).Get(indexKey(index)))
		if err != nil {
			return fmt.Errorf("cluster: cannot read entry %d of the metadata Raft log: %w", index, err)
		}
		if len(b) < 13 {
			return raft.ErrLogNotFound
		}
		ext := int(binary.BigEndian.Uint32(b[9:]))
		if len(b) < 13+ext {
			return fmt.Errorf("cluster: entry %d of the metadata Raft log is truncated", index)
		}
		*log = raft.Log{
			Index: index, Term: binary.BigEndian.Uint64(b), Type: raft.LogType(b[8]),
			Extensions: append([]byte(nil), b[13:13+ext]...), Data: append([]byte(nil), b[13+ext:]...),
		}
		return nil
	})
}

// StoreLog appends one entry.
func (s *metaStore) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

// StoreLogs appends entries, all or none.
func (s *metaStore) StoreLogs(logs []*raft.Log) error {
	return s.update(func(tx *bbolt.Tx) error {
		for _, l := range logs {
			b := binary.BigEndian.AppendUint64(nil, l.Term)
			b = append(b, byte(l.Type))
			b = binary.BigEndian.AppendUint32(b, uint32(len(l.Extensions)))
			b = append(append(b, l.Extensions...), l.Data...)
			if err := s.put(tx, logBucket, indexKey(l.Index), b); err != nil {
				return err
			}
		}
		return nil
	})
}

// DeleteRange deletes entries, both ends included.
func (s *metaStore) DeleteRange(first, last uint64) error {
	return s.update(func(tx *bbolt.Tx) error {
		bucket := tx.Bucket(logBucket)
		for i := first; i <= last; i++ {
			if err := bucket.Delete(indexKey(i)); err != nil {
				return err
			}
		}
		return nil
	})
}

var errKeyNotFound = errors.New("not found") // the text that raft looks for

// Set keeps a value.
func (s *metaStore) Set(key, val []byte) error {
	return s.update(func(tx *bbolt.Tx) error { return s.put(tx, votesBucket, key, val) })
}

// Get reads a value.
func (s *metaStore) Get(key []byte) (val []byte, err error) {
	err = s.view(func(tx *bbolt.Tx) error {
		b := tx.Bucket(votesBucket).Get(key)
		if b == nil {
			return errKeyNotFound
		}
		b, err := s.text(votesBucket, key, b)
		val = append([]byte(nil), b...)
		return err
	})
	return val, err
}

// SetUint64 keeps a number.
func (s *metaStore) SetUint64(key []byte, n uint64) error { return s.Set(key, indexKey(n)) }

// GetUint64 reads a number.
func (s *metaStore) GetUint64(key []byte) (uint64, error) {
	b, err := s.Get(key)
	if err != nil || len(b) != 8 {
		return 0, errKeyNotFound
	}
	return binary.BigEndian.Uint64(b), nil
}
