package persist

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/atomicfile"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/rdb"
)

// Nodes that run in one directory must not load or overwrite each other's snapshots. The first node
// uses dbfilename, so a lone node keeps its keys when its port changes. It locks NAME-lock and writes
// its port there. A node that finds the lock taken adds its port to the name. It creates that file
// immediately and prefers it from then on, so the order of later starts does not matter.

const (
	lockSuffix = "-lock"
	stopping   = "stopping" // replaces the port in the lock file during a shutdown
	lockRetry  = 20 * time.Millisecond
)

var errLocked = errors.New("the file is locked")

// A Claim reserves a snapshot file for this process. The zero value reserves nothing.
type Claim struct{ lock *os.File }

// ClaimSnapshot chooses the node's snapshot file and sets dbfilename to it. If the previous user of
// that file is still shutting down, it waits for the final snapshot.
func ClaimSnapshot(cfg *config.Config, keys *atrest.Ring, log *slog.Logger, clustered bool) (Claim, error) {
	port, waited := strconv.Itoa(cfg.BasePort()), false
	for {
		PreferOwnSnapshot(cfg)
		path := snapshotPath(cfg)
		if head, err := HeadOf(path, keys, ""); err == nil && clustered && head.Cluster && head.Port != "" && head.Port != port {
			return claimOwn(cfg, keys, port, clustered) // the emergency snapshot of another member
		}
		lock, err := lockFile(path+lockSuffix, len(cfg.SaveRules()) > 0 || hasSnapshot(cfg))
		if err == nil {
			claim := Claim{lock}
			claim.announce(port)
			return claim, nil
		}
		if !errors.Is(err, errLocked) {
			return Claim{}, nil // the directory is unwritable or has no locks, or there is nothing to protect
		}
		holder, _ := os.ReadFile(path + lockSuffix) //nolint:errcheck // the holder has just exited
		switch holder := string(holder); {
		case holder == stopping+" "+port:
			if !waited {
				log.Info("waiting for the previous process on this port to finish its shutdown", "file", path)
			}
			waited = true
			time.Sleep(lockRetry)
		case holder == port && clustered:
			return Claim{}, nil // opening the port or the data directory fails
		case holder == port:
			return Claim{}, fmt.Errorf("port %s and the snapshot %s are already in use by another node. Stop that node, or set another port or dir", port, path)
		default:
			log.Info("another node in this directory uses the snapshot file; using a separate one", "file", path, "own", ownName(cfg))
			return claimOwn(cfg, keys, port, clustered)
		}
	}
}

// claimOwn switches to the file that is named after the node's port.
func claimOwn(cfg *config.Config, keys *atrest.Ring, port string, clustered bool) (Claim, error) {
	shared := snapshotPath(cfg)
	if err := useOwnName(cfg); err != nil {
		return Claim{}, err
	}
	own, saves := snapshotPath(cfg), !clustered && len(cfg.SaveRules()) > 0
	if head, err := HeadOf(shared, keys, ""); err == nil && head.Port == port && !head.Cluster {
		// The other node started while this one was stopped, and has not overwritten its keys yet.
		if err := copyFile(shared, own); err != nil {
			return Claim{}, fmt.Errorf("cannot copy this node's snapshot, which another node now uses: %w", err)
		}
	} else if saves {
		writeEmpty(own, keys) //nolint:errcheck // the next snapshot reports an unwritable directory
	}
	lock, _ := lockFile(own+lockSuffix, saves) //nolint:errcheck // only a node on the same port competes for it
	claim := Claim{lock}
	claim.announce(port)
	return claim, nil
}

// PreferOwnSnapshot sets dbfilename to the file that is named after the node's port, if that file exists.
func PreferOwnSnapshot(cfg *config.Config) {
	if _, err := os.Stat(filepath.Join(cfg.String("dir"), ownName(cfg))); err == nil {
		useOwnName(cfg) //nolint:errcheck // the name of an existing file is valid
	}
}

// HasOwnSnapshot reports whether dbfilename is named after the node's port.
func HasOwnSnapshot(cfg *config.Config) bool { return cfg.String("dbfilename") == ownName(cfg) }

func useOwnName(cfg *config.Config) error {
	return cfg.Infer("dbfilename", "another node in the same dir", ownName(cfg))
}

// ownName returns dbfilename with the node's port, such as dump-6380.rdb.
func ownName(cfg *config.Config) string {
	name := cfg.String("dbfilename")
	ext, port := filepath.Ext(name), "-"+strconv.Itoa(cfg.BasePort())
	return strings.TrimSuffix(strings.TrimSuffix(name, ext), port) + port + ext
}

// writeEmpty creates a snapshot without keys.
func writeEmpty(path string, keys *atrest.Ring) error {
	f, err := createTemp(path)
	if err != nil {
		return err
	}
	out := keys.NewWriter(f)
	w := rdb.NewWriter(out, rdb.Options{Checksum: true})
	w.Aux("redis-ver", RedisVersion)
	return atomicfile.Finish(f, path, errors.Join(w.Close(), out.Close()))
}

// lockFile locks the file at path, or returns errLocked.
func lockFile(path string, create bool) (*os.File, error) {
	flags := os.O_RDWR
	if create {
		flags |= os.O_CREATE
	}
	for {
		f, err := os.OpenFile(path, flags, 0o644)
		if err != nil {
			return nil, err
		}
		if err := tryLock(f); err != nil {
			f.Close()
			return nil, err
		}
		locked, _ := f.Stat() //nolint:errcheck // SameFile rejects nil
		current, err := os.Stat(path)
		if err == nil && os.SameFile(locked, current) {
			return f, nil
		}
		f.Close() // the previous holder has deleted it
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
}

// announce replaces the contents of the lock file. If the disk is full, other nodes assume another port.
func (c Claim) announce(text string) {
	if c.lock == nil {
		return
	}
	if _, err := c.lock.WriteAt([]byte(text), 0); err == nil {
		c.lock.Truncate(int64(len(text))) //nolint:errcheck // likewise
	}
}

// BeginShutdown makes the next process on this port wait for Release.
func (c Claim) BeginShutdown(port int) { c.announce(stopping + " " + strconv.Itoa(port)) }

// Release deletes the lock file. The node must not write its snapshot afterwards.
func (c Claim) Release() {
	if c.lock != nil {
		os.Remove(c.lock.Name()) //nolint:errcheck // an unlocked file has no effect
		c.lock.Close()
	}
}
