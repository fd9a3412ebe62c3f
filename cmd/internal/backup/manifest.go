// Package backup makes backups of running servers, checks them, and puts them back.
//
// A backup is a directory, or the same files as one tar stream:
//
//	shared.json         settings, users, functions, scripts and prefixes (server/backup.Shared)
//	keys-0000.rdb ...   the keys of a partition as they were at one instant, as Redis 7 loads them
//	manifest.json       what the files are, with their sums: last, so that a backup without it is
//	                    none
//
// Take asks a cluster for its partitions, and a Writer keeps them. Open finds the files again,
// Check looks at all of them, and Restore puts them into servers by package load.
//
// # Decisions and their price
//
// Files that others read. Keys are RDB files, with the functions, so that a partition can be
// loaded by any Redis from 7.0 on without this program. A stream is a tar of the same files: tar x
// makes the directory, tar c the stream. Price: a stream cannot take back what it has sent, so the
// partitions of a snapshot are kept in temporary files until all are complete.
//
// The manifest is last, and a directory gets its name after that. What lacks it is no backup,
// whatever else it has. It has a sum for each file, which all are compared with before anything is
// written. Price: a restore reads the backup twice, and one from a pipe is kept in a temporary
// file.
//
// Secrets. Users go with the sums of their passwords, or nobody could log in after a restore.
// Settings that are secrets (requirepass, masterauth), the cluster's secret and private keys stay
// out: who restores has them in his own configuration. Files are for their owner alone, and not
// encrypted: programs that are better at it read the stream.
//
// What the target has stays, without --replace. Keys: if it has one of the backup's, nothing is
// written. Anything else is left as it is, and said.
//
// Tags. Values of the read-through family keep their tags and the number with which they were
// filled. So one whose tag the target has invalidated since does not come back, and is loaded
// anew. Price: in another cluster, whose numbers are others, a few more are.
//
// Long values (../load/long.go). A cluster takes no write above cluster-max-write, though a list
// may be longer. While a backup is checked, values above 16 MB are noted, and these are made
// element by element. Price: others may see a part of them meanwhile.
package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Format is the version of the form of backups. One with a higher number has something that must
// not be passed over.
const Format = 1

// Manifest describes a backup.
type Manifest struct {
	Format     int       `json:"format"`
	Release    string    `json:"release"`           // of cached, that made it
	Cluster    string    `json:"cluster,omitempty"` // its name; "": a node that was alone
	Partitions int       `json:"partitions"`
	Began      time.Time `json:"began"`
	Ended      time.Time `json:"ended"`
	Keys       int64     `json:"keys"`
	Bytes      int64     `json:"bytes"`
	Files      []File    `json:"files"`

	// PointInTime is set if all partitions were captured together. Older releases omit it.
	PointInTime bool `json:"point_in_time"`

	// Databases lists the databases of a backup that does not cover all. App is the application that has them, if it was named.
	Databases []int  `json:"databases,omitempty"`
	App       string `json:"app,omitempty"`

	// CacheDatabases are not in the backup.
	CacheDatabases []int `json:"omitted_cache_databases,omitempty"`
}

// MaySplitTransactions reports whether the backup can contain only a part of a transaction.
func (m *Manifest) MaySplitTransactions() bool { return m.Partitions > 1 && !m.PointInTime }

// File is one file of a backup.
type File struct {
	Name      string     `json:"name"`
	Partition *int       `json:"partition,omitempty"` // whose keys it has; nil: it has none
	Time      *time.Time `json:"time,omitempty"`      // when the keys were as it has them
	Keys      int64      `json:"keys"`
	Bytes     int64      `json:"bytes"`
	SHA256    string     `json:"sha256"`
}

// Names of the files that have no keys.
const (
	manifestName = "manifest.json"
	sharedName   = "shared.json"
)

func keysName(partition int) string { return fmt.Sprintf("keys-%04d.rdb", partition) }

// ErrDamaged is wrapped by what is wrong with a backup's files.
var ErrDamaged = errors.New("the backup is corrupt")

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s; use another backup", ErrDamaged, fmt.Sprintf(format, args...))
}

// readManifest reads a manifest, and sees that it names all that a backup has.
func readManifest(b []byte) (*Manifest, error) {
	var m Manifest
	if err := json.Unmarshal(b, &m); err != nil {
		return nil, damaged("cannot parse %s: %v", manifestName, err)
	}
	if m.Format > Format {
		return nil, fmt.Errorf("the backup was written by cached %s in format %d, but this binary supports format %d. Use the release that wrote the backup, or a newer release", m.Release, m.Format, Format)
	}
	copied, shared, keys := make(map[int]bool), false, int64(0)
	for _, f := range m.Files {
		if f.Partition != nil {
			copied[*f.Partition] = true
		}
		shared = shared || f.Name == sharedName
		keys += f.Keys
	}
	if m.Format < 1 || m.Partitions < 1 || !shared || len(copied) != m.Partitions || len(m.Files) != m.Partitions+1 || keys != m.Keys {
		return nil, damaged("%s does not list the files of all %d partitions", manifestName, m.Partitions)
	}
	return &m, nil
}
