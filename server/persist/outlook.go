package persist

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/rdb"
)

// Outlook says what a standalone node will do with the data in dir, for people who are about to start it.
// The error is one with which that start would end.
func Outlook(cfg *config.Config, keys *atrest.Ring, version string) (string, error) {
	path := filepath.Join(cfg.String("dir"), cfg.String("dbfilename"))
	h, err := HeadOf(path, keys, version)
	there := !errors.Is(err, fs.ErrNotExist)
	saves := len(cfg.SaveRules()) > 0
	logs, log := cfg.Bool("appendonly"), FindFiles(cfg, keys).Log
	switch {
	case logs && log != "" && there:
		return fmt.Sprintf("the append-only log in %s is replayed at startup. The snapshot %s is not loaded, even if it is newer than the log", log, path), nil
	case logs && there && err != nil && !errors.Is(err, fs.ErrPermission):
		return "", unreadable(err)
	case logs:
		return fmt.Sprintf("the append-only log in %s is replayed at startup. If the log does not exist yet, the node loads the snapshot %s, if present, and creates the log", filepath.Join(cfg.String("dir"), cfg.String("appenddirname")), path), nil
	case !saves && there:
		return fmt.Sprintf("the snapshot %s is not loaded, because the save setting is empty. Data is kept in memory only", path), nil
	case !saves:
		return "values are in memory only because the save setting is empty", nil
	case !there:
		return fmt.Sprintf("the node starts empty. It will write the snapshot %s %s", path, savePoints(cfg)), nil
	case errors.Is(err, fs.ErrPermission):
		return fmt.Sprintf("cannot check the snapshot %s, because you do not have permission to read it. The node will still try to load the snapshot at startup", path), nil
	case err != nil:
		return "", unreadable(err)
	}
	text := fmt.Sprintf("the snapshot %s (%d bytes) will be loaded at startup. A new snapshot will be written %s", path, h.Size, savePoints(cfg))
	if h.Program != "" {
		text += fmt.Sprintf("; the original written by %s is kept as %s*", h.Program, filepath.Base(path)+originals)
	}
	return text, nil
}

// savePoints tells when snapshots are written.
func savePoints(cfg *config.Config) string {
	text := "at shutdown and on the schedule set by save " + cfg.String("save")
	if file := cfg.AdoptedSavePoints(); file != "" {
		text += fmt.Sprintf(" (Redis's default, because %s is a Redis configuration file without a save directive)", file)
	}
	return text
}

// unreadable is why a start ends that would read a snapshot, and what helps.
func unreadable(err error) error {
	remedy := "replace the file with an intact copy, or move the file away to start with no data"
	switch {
	case errors.Is(err, fs.ErrPermission):
		remedy = "give read permission to the user that runs cached"
	case errors.Is(err, rdb.ErrVersion):
		remedy = "on the source server, run CONFIG SET aof-use-rdb-preamble no and CONFIG SET appendonly yes. " +
			"Then start cached in that server's data directory with appendonly yes"
	case errors.Is(err, rdb.ErrUnknown):
		return fmt.Errorf("persist: cannot start because the snapshot cannot be read: %w", err)
	}
	return fmt.Errorf("persist: cannot start because the snapshot cannot be read: %w; %s", err, remedy)
}
