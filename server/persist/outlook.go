package persist

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/rdb"
)

// Outlook says what a standalone node will do with the data in dir, for people who are about to start it.
// The error is one with which that start would end.
func Outlook(cfg *config.Config, keys *atrest.Ring, version string) (string, error) {
	path := snapshotPath(cfg)
	h, err := HeadOf(path, keys, version)
	there := hasSnapshot(cfg)
	saves := len(cfg.SaveRules()) > 0
	logs, log := cfg.Bool("appendonly"), FindFiles(cfg, keys).Log
	if logs {
		if err := checkAOF(aofFiles(cfg, keys)); err != nil {
			return "", err
		}
	}
	switch {
	case logs && log != "" && there:
		return fmt.Sprintf("at the next start, the node will replay the append-only log in %s. It will ignore the snapshot %s, even if the snapshot is newer", log, path), nil
	case logs && there && err != nil && !errors.Is(err, fs.ErrPermission):
		return "", withSnapshotAdvice(inFile(path, err))
	case logs && there:
		return fmt.Sprintf("at the next start, the node will load the snapshot %s and create an append-only log from it", path), nil
	case logs:
		return fmt.Sprintf("at the next start, the node will replay the append-only log in %s. If there is no log yet, it will start empty", filepath.Join(cfg.String("dir"), cfg.String("appenddirname"))), nil
	case !saves && !there:
		return "values are in memory only because the save setting is empty", nil
	case !there:
		return fmt.Sprintf("the node will start empty. It will write the snapshot %s %s", path, savePoints(cfg)), nil
	case errors.Is(err, fs.ErrPermission):
		return fmt.Sprintf("cannot check the snapshot %s, because you do not have permission to read it. The node will still try to load the snapshot at startup", path), nil
	case err != nil:
		return "", withSnapshotAdvice(inFile(path, err))
	}
	text := fmt.Sprintf("the snapshot %s (%d bytes) will be loaded at startup", path, h.Size)
	if !saves {
		return text + ". Later changes are in memory only because the save setting is empty", nil
	}
	text += ". A new snapshot will be written " + savePoints(cfg)
	if h.Program != "" {
		text += fmt.Sprintf(". The file from %s will be kept as %s*", h.Program, filepath.Base(path)+originals)
	}
	return text, nil
}

// savePoints tells when snapshots are written.
func savePoints(cfg *config.Config) string {
	return "at shutdown and on the schedule set by save " + cfg.String("save")
}

// withSnapshotAdvice appends the fix for an error from loading a snapshot, unless the error includes one.
func withSnapshotAdvice(err error) error {
	remedy := "If the file is damaged, replace it, or move it away to start with no data"
	switch {
	case errors.Is(err, errors.ErrUnsupported), errors.Is(err, rdb.ErrUnknown), errors.Is(err, atrest.ErrKey), errors.Is(err, errFewDatabases):
		return err
	case errors.Is(err, fs.ErrPermission):
		remedy = "Give read permission to the user that runs cached"
	case errors.Is(err, rdb.ErrModule):
		remedy = "Delete the key on the source server and create the RDB file again"
	case errors.Is(err, rdb.ErrVersion):
		remedy = "Start cached from an append-only file instead. To create one, set 'aof-use-rdb-preamble no' and then 'appendonly yes' on the source server"
	case isDamage(err):
		remedy = "Replace the file with an intact copy, or move it away to start with no data"
	}
	return fmt.Errorf("%w. %s", err, remedy)
}

// isDamage reports whether err proves that a snapshot is corrupt or truncated.
func isDamage(err error) bool {
	return errors.Is(err, atrest.ErrDamaged) || errors.Is(err, rdb.ErrChecksum) || errors.Is(err, io.ErrUnexpectedEOF)
}
