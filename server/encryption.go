package server

import (
	"fmt"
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
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/persist"
)

// encryption has the keys that the node's files are encrypted with. Who owns a file writes it
// again when the first key has changed.
type encryption struct {
	keys  atrest.Ring
	older atomic.Int64 // files that are not encrypted with the first key, or not in the clear if there is none

	mu     sync.Mutex // guards what follows
	read   string     // what the key file looked like when it was read
	since  time.Time  // when the first key last changed; zero: it was said which files still want another
	looked time.Time
}

// keyCheckInterval is how often the key file is checked for changes.
const keyCheckInterval = 5 * time.Second

// followWithin is how long files usually take to follow a new first key.
const followWithin = time.Minute

// openKeys reads the keys, and has the node not start if one is missing: nobody may take its
// files for damaged.
func (srv *Server) openKeys() error {
	if err := srv.adoptKeys(); err != nil {
		return err
	}
	if path := srv.config.String("encryption-key-file"); path != "" && within(srv.config.String("dir"), path) {
		srv.logger.Warn("encryption-key-file is in the same directory as the encrypted data, so anyone who copies the directory can decrypt the data. Move the key file elsewhere", "file", path)
	}
	return nil
}

// adoptKeys puts the keys in force that the key file has now, if all that is needed are among them.
func (srv *Server) adoptKeys() error {
	e, path := &srv.encryption, srv.config.String("encryption-key-file")
	e.mu.Lock()
	defer e.mu.Unlock()
	look := lookOf(path)
	keys, err := atrest.ReadKeys(path)
	if err != nil {
		return err //nolint:wrapcheck // it names the setting
	}
	files, err := srv.fileKeys()
	if err != nil {
		return fmt.Errorf("encryption-key-file: %w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := keys.Missing(files[name], name); err != nil {
			return err //nolint:wrapcheck // it says all
		}
	}
	if id := keys.ID(); id != e.keys.Keys().ID() && !e.looked.IsZero() { // the start tells its settings
		srv.logger.Info("encryption key changed; re-encrypting existing files. New writes use the key on the first line of encryption-key-file", "key", id)
	}
	e.read = look
	e.keys.Use(keys)
	e.since = time.Now()
	e.older.Store(int64(len(other(files, keys.ID()))))
	return nil
}

// lookOf tells a file apart from another one in its place; "": there is none.
func lookOf(path string) string {
	info, err := os.Stat(path)
	if path == "" || err != nil {
		return ""
	}
	return fmt.Sprintln(info.Size(), info.ModTime().UnixNano())
}

// other names the files that are not encrypted with a key.
func other(files map[string]string, id string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if files[name] != id {
			names = append(names, name)
		}
	}
	return names
}

// fileKeys tells which key each of the node's files is encrypted with.
func (srv *Server) fileKeys() (map[string]string, error) {
	files, err := persist.FileKeys(srv.config)
	if err != nil {
		return nil, err //nolint:wrapcheck // it names the file
	}
	dir := clustersetup.Dir(srv.config)
	if srv.o.AnyPort {
		dir = srv.o.ClusterDir
	}
	more, err := cluster.FileKeys(dir)
	if err != nil {
		return nil, err //nolint:wrapcheck // it names the file
	}
	maps.Copy(files, more)
	if path := aclFile(srv.config); path != "" {
		if id, err := atrest.KeyOf(path); err == nil && (id != "" || srv.aclKeys(path) != nil) {
			files[path] = id
		}
	}
	return files, nil
}

// aclKeys are the keys that the ACL file is to be encrypted with; nil: it does not lie in dir,
// and is a person's.
func (srv *Server) aclKeys(path string) *atrest.Ring {
	if !within(srv.config.String("dir"), path) {
		return nil
	}
	return &srv.encryption.keys
}

// within tells whether a file lies in a folder or below it.
func within(dir, path string) bool {
	path, err := filepath.Abs(path)
	if err != nil {
		return false
	}
	rel, err := filepath.Rel(dir, path)
	return err == nil && rel != ".." && !strings.HasPrefix(rel, "../")
}

// lookAfterKeys notices that the key file was replaced, and has the ACL file follow the first key.
func (srv *Server) lookAfterKeys(now time.Time) {
	e, path := &srv.encryption, srv.config.String("encryption-key-file")
	e.mu.Lock()
	due, look := now.Sub(e.looked) >= keyCheckInterval, ""
	if due {
		e.looked, look = now, lookOf(path)
	}
	changed := look != "" && look != e.read
	if changed {
		e.read = look // told once
	}
	e.mu.Unlock()
	if changed {
		if err := srv.adoptKeys(); err != nil {
			srv.logger.Error("cannot load the changed encryption-key-file; keeping the current encryption keys", "err", err)
		}
	}
	if due && e.older.Load() > 0 {
		srv.renewACLFile()
		srv.countOlder(now)
	}
}

func (srv *Server) renewACLFile() {
	path := aclFile(srv.config)
	if path == "" {
		return
	}
	keys := srv.aclKeys(path)
	if id, err := atrest.KeyOf(path); keys == nil || err != nil || id == keys.Keys().ID() {
		return
	}
	if err := acl.Renew(path, keys); err != nil {
		srv.logger.Warn("cannot re-encrypt the aclfile with the first key of encryption-key-file", "err", err)
	}
}

// countOlder counts the files that want another key than the first.
func (srv *Server) countOlder(now time.Time) {
	files, err := srv.fileKeys()
	if err != nil {
		return // the next time
	}
	e := &srv.encryption
	id := e.keys.Keys().ID()
	left := other(files, id)
	e.older.Store(int64(len(left)))
	if len(left) == 0 {
		srv.logger.Info("all files are now encrypted with the first key in encryption-key-file; older keys can be removed", "key", id)
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.since.IsZero() && now.Sub(e.since) > followWithin {
		e.since = time.Time{}
		srv.logger.Warn("some leftover files are not encrypted with the current key. Keep the older keys in encryption-key-file until you delete these files",
			"files", strings.Join(left[:min(len(left), 8)], " "), "count", len(left))
	}
}
