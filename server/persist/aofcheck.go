package persist

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/syncdir"
	"github.com/cachedserver/cached/internal/dirlist"
	"github.com/cachedserver/cached/internal/errtext"
)

// This file checks, at startup, that the manifest and the files of the append-only log agree.

// checkFiles returns an error if a file in the manifest is missing or needs another encryption key.
// It leaves all other errors to the replay.
func (l *AOF) checkFiles() error {
	for _, p := range l.parts.files() {
		path := l.path(p.name)
		switch err := checkKey(path, l.o.Keys); {
		case errors.Is(err, fs.ErrNotExist):
			return errtext.Reword(err, "%s is listed in the manifest of the append-only log, but does not exist. Restore the file, or move the directory %s away to start without the log", path, l.o.Folder)
		case errors.Is(err, atrest.ErrKey):
			return inFile(path, err)
		}
	}
	return nil
}

func checkKey(path string, keys *atrest.Ring) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	header, err := io.ReadAll(io.LimitReader(f, int64(atrest.HeaderSize)))
	if err == nil {
		_, err = keys.Open(header, path)
	}
	return err
}

// checkAOF is checkFiles for a log that is not open.
func checkAOF(o AOFOptions) (err error) {
	l := &AOF{o: o}
	if l.parts, _, err = l.readManifest(); err != nil && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return l.checkFiles()
}

var partSuffix = regexp.MustCompile(`^\.\d+\.(base|incr)\.(rdb|log|aof)$`)

// moveOrphans moves the files of a log that has no manifest into a new subdirectory, because a new
// log would overwrite them. They cannot be a startup error: a crash during a log's first rewrite
// leaves such files too.
func (d *Disk) moveOrphans() error {
	o := d.aofOptions()
	paths, err := dirlist.Match(o.Folder, o.Name+".", "")
	paths = slices.DeleteFunc(paths, func(path string) bool {
		return !partSuffix.MatchString(strings.TrimPrefix(filepath.Base(path), o.Name))
	})
	if err != nil || len(paths) == 0 {
		return err
	}
	to, err := os.MkdirTemp(o.Folder, "orphaned-")
	if err != nil {
		return err
	}
	for _, path := range paths {
		if err := os.Rename(path, filepath.Join(to, filepath.Base(path))); err != nil {
			return err
		}
	}
	d.o.Logger.Warn("the append-only log has no manifest, so its files were moved aside and not loaded", "moved_to", to,
		"remedy", "if keys are missing, see Missing manifest in docs/recover/restore.md")
	return syncdir.Sync(to)
}
