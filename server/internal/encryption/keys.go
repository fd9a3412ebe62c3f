// Package encryption loads the keys that encrypt a node's files, and follows their rotation.
//
// The first key in encryption-key-file encrypts new data; the others only decrypt. A set of keys is accepted
// only if it can decrypt every existing file. After a rotation, the owner of each file rewrites it. This
// package rewrites the ACL file, and counts the files that still need an older key. Package atrest
// implements the file format.
package encryption

import (
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/persist"
)

const (
	// checkInterval is how often Tick looks at the files.
	checkInterval = 5 * time.Second
	// rotationTime is how long it usually takes to re-encrypt all files.
	rotationTime = time.Minute
)

// Layout locates the files that package persist does not manage. An empty path means that there is none.
type Layout interface {
	ClusterDir() string
	ACLFile() string
}

// Keys are the encryption keys of a node.
type Keys struct {
	cfg    *config.Config
	logger *slog.Logger
	layout Layout

	ring     atrest.Ring
	outdated atomic.Int64 // see OutdatedFiles

	mu        sync.Mutex // guards the following fields
	keyFile   string     // fingerprint of the key file when it was last handled
	loaded    time.Time  // when the keys were loaded; zero once leftover files have been reported
	lastCheck time.Time
}

// Open loads the keys. It fails if a file needs a missing key, so that the file is not mistaken for corrupt.
func Open(cfg *config.Config, logger *slog.Logger, layout Layout) (*Keys, error) {
	k := &Keys{cfg: cfg, logger: logger, layout: layout}
	if err := k.Load(); err != nil {
		return nil, err
	}
	if path := cfg.String("encryption-key-file"); path != "" && within(cfg.String("dir"), path) {
		logger.Warn("encryption-key-file is inside the data directory, so any copy of the directory includes the key. Move the key file elsewhere", "file", path)
	}
	return k, nil
}

// Ring returns the keys for reading and writing files. The ring follows later rotations.
func (k *Keys) Ring() *atrest.Ring { return &k.ring }

// RingFor returns the keys with which to write the ACL file at path. It returns nil for a file outside
// dir, which is left unencrypted because an operator maintains it.
func (k *Keys) RingFor(path string) *atrest.Ring {
	if !within(k.cfg.String("dir"), path) {
		return nil
	}
	return &k.ring
}

// OutdatedFiles returns the number of files that are not encrypted with the first key.
func (k *Keys) OutdatedFiles() int64 { return k.outdated.Load() }

// Load reads the key file. It keeps the current keys and fails if the new ones cannot decrypt every file.
func (k *Keys) Load() error {
	path := k.cfg.String("encryption-key-file")
	k.mu.Lock()
	defer k.mu.Unlock()
	keyFile := fingerprint(path)
	keys, err := atrest.ReadKeys(path)
	if err != nil {
		return err //nolint:wrapcheck // it names the setting
	}
	files, err := k.fileKeys()
	if err != nil {
		return fmt.Errorf("cannot check whether the data files are encrypted: %w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := keys.Missing(files[name], name); err != nil {
			return err //nolint:wrapcheck // it names the file and the key
		}
	}
	if id := keys.ID(); id != k.ring.Keys().ID() && !k.lastCheck.IsZero() { // not at startup
		k.logger.Info("encryption key changed; re-encrypting existing files. New writes use the key on the first line of encryption-key-file", "key", id)
	}
	k.keyFile = keyFile
	k.ring.Use(keys)
	k.loaded = time.Now()
	k.outdated.Store(int64(len(notUsing(files, keys.ID()))))
	return nil
}

// Tick loads a changed key file and advances a rotation. It checks at most once per checkInterval.
func (k *Keys) Tick(now time.Time) {
	path := k.cfg.String("encryption-key-file")
	k.mu.Lock()
	due, keyFile := now.Sub(k.lastCheck) >= checkInterval, ""
	if due {
		k.lastCheck, keyFile = now, fingerprint(path)
	}
	changed := keyFile != "" && keyFile != k.keyFile
	if changed {
		k.keyFile = keyFile // a failure is logged only once
	}
	k.mu.Unlock()
	if changed {
		if err := k.Load(); err != nil {
			k.logger.Error("cannot reload the encryption keys; keeping the current ones", "err", err)
		}
	}
	if due && k.outdated.Load() > 0 {
		k.reencryptACLFile()
		k.countOutdated(now)
	}
}

func (k *Keys) reencryptACLFile() {
	path := k.layout.ACLFile()
	if path == "" {
		return
	}
	ring := k.RingFor(path)
	if id, err := atrest.KeyOf(path); ring == nil || err != nil || id == ring.Keys().ID() {
		return
	}
	if err := acl.Renew(path, ring); err != nil {
		k.logger.Warn("cannot re-encrypt the aclfile with the new encryption key; retrying", "err", err)
	}
}

// countOutdated updates OutdatedFiles, and logs when a rotation has finished or stalled.
func (k *Keys) countOutdated(now time.Time) {
	files, err := k.fileKeys()
	if err != nil {
		return // the next check retries
	}
	id := k.ring.Keys().ID()
	left := notUsing(files, id)
	k.outdated.Store(int64(len(left)))
	if len(left) == 0 {
		k.logger.Info("all files are now encrypted with the first key in encryption-key-file; older keys can be removed", "key", id)
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.loaded.IsZero() && now.Sub(k.loaded) > rotationTime {
		k.loaded = time.Time{}
		k.logger.Warn("some files have not been re-encrypted yet. Keep the old key until they are rewritten or deleted",
			"files", strings.Join(left[:min(len(left), 8)], " "), "count", len(left))
	}
}

// fileKeys returns the ID of the key of each of the node's files, by path.
func (k *Keys) fileKeys() (map[string]string, error) {
	files, err := persist.FileKeys(k.cfg)
	if err != nil {
		return nil, err //nolint:wrapcheck // it names the file
	}
	more, err := cluster.FileKeys(k.layout.ClusterDir())
	if err != nil {
		return nil, err //nolint:wrapcheck // it names the file
	}
	maps.Copy(files, more)
	if path := k.layout.ACLFile(); path != "" {
		if id, err := atrest.KeyOf(path); err == nil && (id != "" || k.RingFor(path) != nil) {
			files[path] = id
		}
	}
	return files, nil
}

// fingerprint returns a file's size and modification time, or "" if it does not exist.
func fingerprint(path string) string {
	info, err := os.Stat(path)
	if path == "" || err != nil {
		return ""
	}
	return fmt.Sprintln(info.Size(), info.ModTime().UnixNano())
}

// notUsing returns the sorted names of the files whose key is not id.
func notUsing(files map[string]string, id string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if files[name] != id {
			names = append(names, name)
		}
	}
	return names
}

// within reports whether path is in dir or one of its subdirectories.
func within(dir, path string) bool {
	path, err := filepath.Abs(path)
	if err != nil {
		return false
	}
	rel, err := filepath.Rel(dir, path)
	return err == nil && rel != ".." && !strings.HasPrefix(rel, "../")
}
