package config

import (
	"errors"
	"os"
	"path/filepath"
)

func persistenceSettings() []Setting {
	return []Setting{
		{Name: "save", Kind: Save(), Default: "3600 1 300 100 60 10000", Common: true, Pinnable: true,
			Doc: "Snapshot schedule, as pairs of numbers. For example, \"300 100\" takes a snapshot after 300 seconds if there were at least 100 changes. With any schedule, the node also saves at shutdown. " +
				"A cluster node saves only at shutdown. An empty value disables saving, and is the default with \"evict all\". Unless you set a schedule, a failed save delays no shutdown and refuses no write."},
		{Name: "dir", Kind: folder(), Default: ".", Protected: true,
			Doc: "Directory under which the node stores its files. A cluster node keeps its metadata and write-ahead log in a subdirectory named \"cluster-PORT\" (the node's data directory). CONFIG GET returns the absolute path."},
		{Name: "dbfilename", Kind: fileName(), Default: "dump.rdb", Protected: true,
			Doc: "File name of the snapshot in the \"dir\" directory. If another running node uses that file, this node adds its port to the name, as in \"dump-6380.rdb\"."},
		{Name: "stop-writes-on-bgsave-error", Kind: Bool(), Default: "yes",
			Doc: "Refuses writes after a snapshot has failed, until a snapshot succeeds. It applies only if you set it or \"save\", or start from a Redis configuration file."},
		{Name: "rdbcompression", Kind: Bool(), Default: "yes",
			Doc: "Compresses strings in snapshots."},
		{Name: "rdbchecksum", Kind: Bool(), Default: "yes", Fixed: true,
			Doc: "Appends a checksum to snapshots."},
		{Name: "rdb-save-incremental-fsync", Kind: Bool(), Default: "yes",
			Doc: "Fsyncs a snapshot incrementally while writing it."},
		{Name: "rdb-del-sync-files", Kind: Bool(), Default: "no", NoEffect: "replication does not write snapshot files"},
		{Name: "encryption-key-file", Kind: Text("a path, or empty"), Ours: true, Common: true,
			Doc: "File that holds the encryption keys for data on disk. List one key per line, newest first. Each key is 64 hexadecimal " +
				"digits (`openssl rand -hex 32`). Keep the older keys until INFO shows \"encryption_older_files:0\". To turn encryption off, add `none` as the first line."},
		{Name: "appendonly", Kind: Bool(), Default: "no", Common: true,
			Doc: "Records every write in an on-disk log that is replayed at startup. Only a standalone node can change this setting at run time."},
		{Name: "appendfsync", Kind: Enum("everysec", "always", "no"), Default: "everysec",
			Doc: "Controls when the append-only log is fsynced. In a cluster, the setting applies to the write-ahead log (WAL)."},
		{Name: "appendfilename", Kind: fileName(), Default: "appendonly.aof", Fixed: true,
			Doc: "Base name of the append-only log files."},
		{Name: "appenddirname", Kind: fileName(), Default: "appendonlydir", Fixed: true,
			Doc: "Directory for the append-only log, inside the \"dir\" directory."},
		{Name: "no-appendfsync-on-rewrite", Kind: Bool(), Default: "no", NoEffect: "the server rewrites the append-only log without forking"},
		{Name: "auto-aof-rewrite-percentage", Kind: Int(0, maxInt), Default: "100",
			Doc: "Rewrites the append-only log when it has grown by this percentage since the last rewrite."},
		{Name: "auto-aof-rewrite-min-size", Kind: Memory(0, maxInt64), Default: "64mb",
			Doc: "Minimum size of the append-only log for an automatic rewrite."},
		{Name: "aof-rewrite-incremental-fsync", Kind: Bool(), Default: "yes",
			Doc: "Fsyncs the append-only log incrementally during a rewrite."},
		{Name: "aof-load-truncated", Kind: Bool(), Default: "yes",
			Doc: "Lets the node start even if the last record of the append-only log is incomplete."},
		{Name: "aof-use-rdb-preamble", Kind: Bool(), Default: "yes", NoEffect: "a rewritten append-only log always begins with a snapshot"},
		{Name: "aof-timestamp-enabled", Kind: Bool(), Default: "no", NoEffect: "every log entry already has a timestamp"},
		{Name: "aof-disable-auto-gc", Kind: Bool(), Default: "no", NoEffect: "old append-only log files are always deleted when a rewrite completes"},
	}
}

type folderKind struct{ textKind }

// folder is a path that CONFIG GET shows whole. Whether it exists is looked at
// when it is used: nothing is kept on disk by default.
func folder() Kind { return folderKind{textKind{"an existing directory"}} }

func (k folderKind) parse(words []string, e env) (*Value, error) {
	v, err := k.textKind.parse(words, e)
	if err != nil {
		return nil, err
	}
	// Abs fails if the working directory was deleted, which must not crash a reload.
	if abs, err := filepath.Abs(v.text); err == nil {
		v.text = abs
	}
	return v, nil
}

// enterable reports why the process could not work in a folder.
func enterable(path string) error {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return cause(err)
	case !info.IsDir():
		return errors.New("not a directory")
	}
	return nil
}

// SnapshotsRequested reports whether the user has asked for snapshots, with the save setting or by
// starting from a Redis configuration file. Otherwise, a failed snapshot is only logged.
func (c *Config) SnapshotsRequested() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.Ref("save").from != fromDefault || c.author.redis != ""
}

// SavesReplicas reports whether a cluster node with this configuration saves its replicas at a clean shutdown.
func (c *Config) SavesReplicas() bool { return !c.Bool("appendonly") && len(c.SaveRules()) > 0 }
