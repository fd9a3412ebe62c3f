package datadir

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/diskspace"
	"github.com/cachedserver/cached/internal/errtext"
)

// MetaStore keeps the metadata group's log, term and vote in one bbolt file. Every write is fsynced,
// because the group has few entries and must survive any crash.
//
// With encryption, each value is sealed together with its bucket and key, and the cipher's header is
// stored as another value.
type MetaStore struct {
	path string
	keys *atrest.Ring

	mu     sync.RWMutex // guards the fields below, which Renew replaces
	db     *bbolt.DB
	cipher *atrest.Cipher // nil if the values are unencrypted
	moved  bool           // the file was replaced, and the directory is not yet fsynced
}

var (
	logBucket    = []byte("log")
	stableBucket = []byte("stable")
	cipherKey    = []byte("encryption") // in stableBucket
)

// Keys in stableBucket, in addition to Raft's.
var (
	diskKey       = []byte("disk")
	openedKey     = []byte("opened")
	begunKey      = []byte("begun")
	secretKey     = []byte("secret")
	secretTextKey = []byte("secret text")
)

var _ raft.LogStore = (*MetaStore)(nil)
var _ raft.StableStore = (*MetaStore)(nil)

// OpenMetaStore opens or creates the store at path, and locks it against other processes.
func OpenMetaStore(path string, keys *atrest.Ring) (*MetaStore, error) {
	return openMetaStore(path, keys, false, (*bbolt.DB).Update)
}

// inspectMetaStore opens an existing store read-only. It returns errUnused if the file has no buckets yet.
func inspectMetaStore(path string, keys *atrest.Ring) (*MetaStore, error) {
	return openMetaStore(path, keys, true, (*bbolt.DB).View)
}

func openMetaStore(path string, keys *atrest.Ring, readOnly bool, run func(*bbolt.DB, func(*bbolt.Tx) error) error) (*MetaStore, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: time.Second, FreelistType: bbolt.FreelistMapType, ReadOnly: readOnly, PreLoadFreelist: true})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("%s is %w; stop that process, or give this node its own --dir", path, errInUse)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot open %s: %w", path, err)
	}
	s := &MetaStore{path: path, keys: keys, db: db}
	if err := run(db, s.prepare); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot open the cluster metadata: %w", err), db.Close())
	}
	return s, nil
}

// prepare creates the buckets of a new file, and sets the cipher.
func (s *MetaStore) prepare(tx *bbolt.Tx) error {
	if stable := tx.Bucket(stableBucket); stable != nil {
		var err error
		s.cipher, err = s.keys.Open(stable.Get(cipherKey), s.path)
		return err
	}
	if !tx.Writable() {
		return errUnused
	}
	_, err := tx.CreateBucketIfNotExists(logBucket)
	stable, err2 := tx.CreateBucketIfNotExists(stableBucket)
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	if s.cipher = s.keys.New(); s.cipher == nil {
		return nil
	}
	return stable.Put(cipherKey, s.cipher.Header())
}

// Close closes the file.
func (s *MetaStore) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.db.Close()
}

// view and update run a transaction on the current file.
func (s *MetaStore) view(f func(*bbolt.Tx) error) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.db.View(f)
}

func (s *MetaStore) update(f func(*bbolt.Tx) error) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.db.Update(func(tx *bbolt.Tx) error {
		_ = diskspace.Reserve(s.path, tx.Size()+metaHeadroom) // the commit reports a lack of space
		return f(tx)
	})
}

// metaHeadroom is the space that stays allocated behind the last page, for elections and joins on a full disk.
const metaHeadroom = 256 << 10

// put sets a value. It must be called with mu held.
func (s *MetaStore) put(tx *bbolt.Tx, bucket, key, val []byte) error {
	if s.cipher != nil {
		val = s.cipher.Seal(nil, val, slices.Concat(bucket, key))
	}
	return tx.Bucket(bucket).Put(key, val)
}

// decrypt returns the plaintext of a stored value. It must be called with mu held.
func (s *MetaStore) decrypt(bucket, key, val []byte) ([]byte, error) {
	if s.cipher == nil || val == nil {
		return val, nil
	}
	b, err := s.cipher.Unseal(nil, val, slices.Concat(bucket, key))
	if err != nil {
		return nil, errtext.Classify(errDamaged, err)
	}
	return b, nil
}

func indexKey(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }

// check verifies every entry and value in the file.
func (s *MetaStore) check() error {
	return s.view(func(tx *bbolt.Tx) error {
		next := uint64(0)
		err := tx.Bucket(logBucket).ForEach(func(k, b []byte) error {
			b, err := s.decrypt(logBucket, k, b)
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
		return errors.Join(err, tx.Bucket(stableBucket).ForEach(func(k, b []byte) error {
			if bytes.Equal(k, cipherKey) {
				return nil
			}
			_, err := s.decrypt(stableBucket, k, b)
			return err
		}))
	})
}

// FirstIndex returns the index of the oldest entry, or 0 if the log is empty.
func (s *MetaStore) FirstIndex() (uint64, error) {
	return s.end((*bbolt.Cursor).First)
}

// LastIndex returns the index of the newest entry, or 0 if the log is empty.
func (s *MetaStore) LastIndex() (uint64, error) {
	return s.end((*bbolt.Cursor).Last)
}

func (s *MetaStore) end(move func(*bbolt.Cursor) ([]byte, []byte)) (index uint64, err error) {
	err = s.view(func(tx *bbolt.Tx) error {
		if k, _ := move(tx.Bucket(logBucket).Cursor()); k != nil {
			index = binary.BigEndian.Uint64(k)
		}
		return nil
	})
	return index, err
}

// GetLog reads one entry.
func (s *MetaStore) GetLog(index uint64, log *raft.Log) error {
	return s.view(func(tx *bbolt.Tx) error {
		b, err := s.decrypt(logBucket, indexKey(index), tx.Bucket(logBucket).Get(indexKey(index)))
		if err != nil {
			return fmt.Errorf("cannot read Raft log entry %d in %s: %w", index, s.path, err)
		}
		if len(b) < 13 {
			return raft.ErrLogNotFound
		}
		ext := int(binary.BigEndian.Uint32(b[9:]))
		if len(b) < 13+ext {
			return fmt.Errorf("cannot read Raft log entry %d in %s: the entry is truncated", index, s.path)
		}
		*log = raft.Log{
			Index: index, Term: binary.BigEndian.Uint64(b), Type: raft.LogType(b[8]),
			Extensions: append([]byte(nil), b[13:13+ext]...), Data: append([]byte(nil), b[13+ext:]...),
		}
		return nil
	})
}

// StoreLog appends one entry.
func (s *MetaStore) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

// StoreLogs appends entries atomically.
func (s *MetaStore) StoreLogs(logs []*raft.Log) error {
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
func (s *MetaStore) DeleteRange(first, last uint64) error {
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

// Set stores a value.
func (s *MetaStore) Set(key, val []byte) error {
	return s.update(func(tx *bbolt.Tx) error { return s.put(tx, stableBucket, key, val) })
}

// Get reads a value.
func (s *MetaStore) Get(key []byte) (val []byte, err error) {
	err = s.view(func(tx *bbolt.Tx) error {
		b := tx.Bucket(stableBucket).Get(key)
		if b == nil {
			return errKeyNotFound
		}
		b, err := s.decrypt(stableBucket, key, b)
		val = append([]byte(nil), b...)
		return err
	})
	return val, err
}

// SetUint64 stores a number.
func (s *MetaStore) SetUint64(key []byte, n uint64) error { return s.Set(key, indexKey(n)) }

// GetUint64 reads a number.
func (s *MetaStore) GetUint64(key []byte) (uint64, error) {
	b, err := s.Get(key)
	if err != nil || len(b) != 8 {
		return 0, errKeyNotFound
	}
	return binary.BigEndian.Uint64(b), nil
}

// SetOwner records the disk that the store belongs to and the incarnation that opened it.
func (s *MetaStore) SetOwner(disk string, incarnation uint64) error {
	return errors.Join(s.Set(diskKey, []byte(disk)), s.SetUint64(openedKey, incarnation))
}

// Generation returns the value recorded by RaiseGeneration, or 0.
func (s *MetaStore) Generation() uint64 {
	generation, _ := s.GetUint64(begunKey) //nolint:errcheck // 0 if not recorded
	return generation
}

// RaiseGeneration records that replicas up to this generation may have started their groups.
func (s *MetaStore) RaiseGeneration(generation uint64) error {
	if s.Generation() >= generation {
		return nil
	}
	return s.SetUint64(begunKey, generation)
}

// SecretID returns the value recorded by SetSecretID.
func (s *MetaStore) SecretID() (string, error) {
	id, err := s.Get(secretKey)
	return string(id), err
}

// SetSecretID records the ID of the secret that cluster connections must prove.
func (s *MetaStore) SetSecretID(id string) error { return s.Set(secretKey, []byte(id)) }

// SetSecretText records the secrets that the cluster generated.
func (s *MetaStore) SetSecretText(text string) error { return s.Set(secretTextKey, []byte(text)) }

// HasMeta reports whether dir has a metadata store that is not empty.
func HasMeta(dir string) bool {
	info, err := os.Stat(filepath.Join(dir, MetaFile))
	return err == nil && info.Size() > 0
}

// InUse reports whether a process has the metadata store in dir open.
func InUse(dir string) bool {
	err := catchCorruption(func() error {
		db, err := bbolt.Open(filepath.Join(dir, MetaFile), 0o600, &bbolt.Options{ReadOnly: true, Timeout: 50 * time.Millisecond})
		if err != nil {
			return err
		}
		return db.Close()
	})
	return errors.Is(err, bolterrors.ErrTimeout)
}
