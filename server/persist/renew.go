package persist

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/dirlist"
	"github.com/cachedserver/cached/server/config"
)

// When the first key of encryption-key-file changes, the append-only file is rewritten
// (rewriteIfDue), and the snapshot, which may be an old one, is copied.

// FileKeys tells which key each file is encrypted with that a Disk keeps or has left behind;
// "": it is in the clear. Files of Redis are among them.
func FileKeys(c *config.Config) (map[string]string, error) {
	files, err := dataFiles(c)
	// A node without encryption may run in a working directory that it cannot list.
	if err != nil && c.String("encryption-key-file") != "" {
		return nil, err
	}
	keys := map[string]string{}
	for _, f := range files {
		if info, err := os.Stat(f); err != nil || !info.Mode().IsRegular() || strings.Contains(filepath.Base(f), ".manifest") {
			continue
		}
		id, err := atrest.KeyOf(f)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		keys[f] = id
	}
	return keys, nil
}

// dataFiles returns the paths that may hold data. If a directory cannot be listed, it returns the
// other paths with the error.
func dataFiles(c *config.Config) (files []string, err error) {
	dir, snapshot, aof := c.String("dir"), c.String("dbfilename"), c.String("appendfilename")
	logs := filepath.Join(dir, c.String("appenddirname"))
	files = []string{filepath.Join(dir, snapshot), filepath.Join(dir, aof)}
	for _, p := range []struct{ dir, prefix, suffix string }{
		{dir, snapshot + originals, ""},
		{dir, snapshot + standaloneOriginals, ""},
		{dir, "temp-", ".rdb"},
		{logs, aof + ".", ""},
		{logs, "temp-", ".rdb"},
	} {
		found, listErr := dirlist.Match(p.dir, p.prefix, p.suffix)
		files, err = append(files, found...), cmp.Or(err, listErr)
	}
	return files, err
}

// renewal is what became of the last copy. Guarded by Disk.mu.
type renewal struct {
	done bool   // all files have the key
	id   string // of the key
	at   time.Time
}

// renewIfDue has the snapshot follow the first key, and what it took the place of. It looks at
// them after a start, too.
func (d *Disk) renewIfDue(now time.Time) {
	id := d.o.Keys.Keys().ID()
	d.mu.Lock()
	r, busy := d.renewal, d.current != nil // that may be with the former key
	d.mu.Unlock()
	if busy || d.Loading() || r.id == id && (r.done || now.Sub(r.at) < retryAfter) {
		return
	}
	path := d.behind(id)
	if path == "" {
		d.mu.Lock()
		d.renewal = renewal{true, id, now}
		d.mu.Unlock()
		return
	}
	sn := d.lend()
	if sn == nil {
		return // another snapshot is being written
	}
	sn.Path = path
	d.work.Go(func() {
		defer d.giveBack()
		err := sn.renew(d.ctx)
		if err != nil {
			d.o.Logger.Warn("cannot re-encrypt the snapshot with the current encryption key; retrying. Keep the older keys in encryption-key-file until a retry succeeds", "file", sn.Path, "err", err)
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.renewal = (renewal{}); err != nil { // or else another file may be next
			d.renewal = renewal{false, id, time.Now()}
		}
	})
}

// behind names a snapshot that another key encrypts; "": there is none.
func (d *Disk) behind(id string) string {
	dir, name := filepath.Split(d.SnapshotPath())
	old, _ := dirlist.Match(dir, name+originals, "")                  //nolint:errcheck // FileKeys reports it
	standalone, _ := dirlist.Match(dir, name+standaloneOriginals, "") //nolint:errcheck // likewise
	for _, path := range append(append(old, standalone...), d.SnapshotPath()) {
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			continue
		}
		if had, err := atrest.KeyOf(path); !errors.Is(err, fs.ErrNotExist) && (err != nil || had != id) {
			return path
		}
	}
	return ""
}

// renew copies the file that is there.
func (s *Snapshot) renew(ctx context.Context) error {
	in, err := os.Open(s.Path)
	if err != nil {
		return err
	}
	defer in.Close()
	text, err := s.Keys.NewReader(in, s.Path)
	if err != nil {
		return err
	}
	f, err := createTemp(s.Path)
	if err != nil {
		return err
	}
	out := s.Keys.NewWriter(f)
	if _, err = io.Copy(out, untilDone{ctx, text}); err == nil {
		err = out.Close()
	}
	return s.publish(f, err)
}

// untilDone reads until ctx ends.
type untilDone struct {
	ctx context.Context
	in  io.Reader
}

func (r untilDone) Read(b []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.in.Read(b)
}
