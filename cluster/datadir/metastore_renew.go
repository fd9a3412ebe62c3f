package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"
)

// Renew replaces the file if it is not encrypted with the primary key. It copies the contents to a
// new file, because bbolt retains deleted pages until it reuses them.
func (s *MetaStore) Renew() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.keys.Newest(s.cipher) {
		next, err := s.copy(s.path + ".new")
		if err != nil {
			return fmt.Errorf("cannot re-encrypt %s: %w", s.path, err)
		}
		old := s.db
		s.db, s.cipher, s.moved = next.db, next.cipher, true
		_ = old.Close() //nolint:errcheck // the file was replaced
	}
	if !s.moved {
		return nil
	}
	err := Sync(filepath.Dir(s.path))
	s.moved = err != nil
	return err
}

// copy writes the store to path and renames it over the original. The copy is locked before the
// rename, so that no other process can open it.
func (s *MetaStore) copy(path string) (*MetaStore, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) { // left by a crash
		return nil, err
	}
	next, err := OpenMetaStore(path, s.keys)
	if err != nil {
		return nil, err
	}
	err = next.db.Update(func(to *bbolt.Tx) error {
		return s.db.View(func(from *bbolt.Tx) error {
			return errors.Join(s.copyBucket(next, from, to, logBucket), s.copyBucket(next, from, to, stableBucket))
		})
	})
	if err == nil {
		err = os.Rename(path, s.path)
	}
	if err != nil {
		return nil, errors.Join(err, next.db.Close(), os.Remove(path))
	}
	return next, nil
}

func (s *MetaStore) copyBucket(next *MetaStore, from, to *bbolt.Tx, bucket []byte) error {
	return from.Bucket(bucket).ForEach(func(k, v []byte) error {
		if bytes.Equal(k, cipherKey) {
			return nil
		}
		text, err := s.decrypt(bucket, k, v)
		if err != nil {
			return err
		}
		return next.put(to, bucket, k, text)
	})
}
