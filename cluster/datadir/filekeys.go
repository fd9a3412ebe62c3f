package datadir

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.etcd.io/bbolt"

	"github.com/cachedserver/cached/cluster/atrest"
)

// FileKeys returns the ID of the encryption key of each file in dir, or "" for an unencrypted file.
// It omits files that hold nothing secret. A process may have the directory open.
func FileKeys(dir string) (keys map[string]string, err error) {
	keys = map[string]string{}
	if dir == "" {
		return keys, nil
	}
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return ignoreNotExist(err)
		}
		id, secret, err := fileKey(path)
		if err == nil && secret {
			keys[path] = id
		}
		return ignoreNotExist(err)
	})
	return keys, err
}

// ignoreNotExist drops the error of a file that was deleted during the walk.
func ignoreNotExist(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// fileKey returns the key ID of one file. It matches prefixes to include files that were moved aside.
func fileKey(path string) (id string, secret bool, err error) {
	switch name := filepath.Base(path); {
	case strings.HasPrefix(name, IdentityFile):
		b, err := os.ReadFile(path)
		me := storedIdentity{Identity: &Identity{}}
		if err != nil || json.Unmarshal(b, &me) != nil {
			return "", false, err
		}
		return atrest.KeyIn(me.Sealed), me.OwnSecret != "" || me.Sealed != nil, nil
	case strings.HasPrefix(name, MetaFile):
		id, err := metaKey(path)
		return id, err == nil, err
	case filepath.Ext(name) == ".wal", filepath.Ext(name) == ".snap", strings.HasPrefix(name, "new-"), name == metaStateFile:
		id, err := atrest.KeyOf(path)
		return id, err == nil, err
	}
	return "", false, nil
}

// metaKey returns the key ID of a metadata store. If the store is locked, possibly by this process,
// it searches the raw pages for the cipher's header.
func metaKey(path string) (id string, err error) {
	err = catchCorruption(func() error {
		db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Millisecond})
		if err != nil {
			return err
		}
		err = db.View(func(tx *bbolt.Tx) error {
			if stable := tx.Bucket(stableBucket); stable != nil {
				id = atrest.KeyIn(stable.Get(cipherKey))
			}
			return nil
		})
		return errors.Join(err, db.Close())
	})
	if err == nil {
		return id, nil
	}
	b, err := os.ReadFile(path)
	return atrest.KeyIn(b), err
}
