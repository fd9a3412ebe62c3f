package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
)

// metaSummary is the result of reading all of meta.db.
type metaSummary struct {
	exists bool   // a replica of the metadata group has used the file
	disk   string // ID of the directory that the file belongs to
	opened uint64 // last incarnation that opened it; 0 if an older release did
	term   uint64
	index  uint64 // of the last entry, or of the newest snapshot
	secret string // see Identity.Secret
	text   string // see Identity.OwnSecret
}

var (
	errInUse   = errors.New("in use by another process")
	errDamaged = errors.New("invalid file contents")
	errUnused  = errors.New("nothing was ever stored in the file")
)

// readMetaSummary reads and verifies all of meta.db, without writing to it.
func readMetaSummary(dir string, keys *atrest.Ring) (f metaSummary, err error) {
	path := filepath.Join(dir, MetaFile)
	if info, err := os.Stat(path); errors.Is(err, os.ErrNotExist) || err == nil && info.Size() == 0 {
		return f, nil
	}

	// bbolt turns a read error into a memory fault, and package raft skips a snapshot that it cannot read.
	if err := cmp.Or(readFiles(path), readFiles(filepath.Join(dir, metaSnapshotsDir))); err != nil {
		return f, fmt.Errorf("cannot read the cluster metadata: %w", err)
	}
	err = catchCorruption(func() error {
		store, err := inspectMetaStore(path, keys)
		if errors.Is(err, errUnused) {
			return nil
		}
		if err != nil {
			return err
		}
		disk, err := store.Get(diskKey)
		f.exists, f.disk = err == nil, string(disk)
		if id, err := store.SecretID(); err == nil {
			f.secret = id
		}
		if text, err := store.Get(secretTextKey); err == nil {
			f.text = string(text)
		}
		f.opened, _ = store.GetUint64(openedKey)           //nolint:errcheck // 0 if not recorded
		f.term, _ = store.GetUint64([]byte("CurrentTerm")) //nolint:errcheck // 0 if not recorded
		err = store.check()
		if err == nil {
			f.index, err = lastMetaIndex(group.Disk{Log: store, Stable: store}, dir, keys)
		}
		return errors.Join(err, store.Close())
	})
	return f, err
}

// catchCorruption runs f, which reads a bbolt file, and converts a panic to errDamaged. bbolt panics
// on invalid pages, and reading a truncated file causes a memory fault.
func catchCorruption(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		switch r := recover().(type) {
		case nil:
		case runtime.Error: // its text would not help an operator
			err = errDamaged
		default:
			err = fmt.Errorf("%w: %v", errDamaged, r)
		}
	}()
	return f()
}

// lastMetaIndex returns the last index that the metadata log and snapshots reach without a gap.
func lastMetaIndex(d group.Disk, dir string, keys *atrest.Ring) (index uint64, err error) {
	snapshots, err := OpenMetaSnapshots(dir, keys)
	if err != nil {
		return 0, err
	}
	d.Snapshots = snapshots
	return d.Whole()
}

// load reads the identity, checks it against the other files, and repairs or moves aside inconsistent files.
func (me *Identity) load(log *slog.Logger) error {
	known, err := me.read()
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	summary, metaErr := readMetaSummary(me.dir, me.keys)
	defer func() { // take the secret from whichever file is intact
		me.Secret, me.OwnSecret = cmp.Or(summary.secret, me.Secret), cmp.Or(summary.text, me.OwnSecret)
	}()
	if metaErr != nil && !Damaged(metaErr) {
		return metaErr
	}
	usable := metaErr == nil && summary.exists
	if known && (!usable || summary.disk == me.Disk) && me.belongsToOther() {
		return me.loadWithoutIdentity(log, cmp.Or(metaErr, errors.New(IdentityFile+" belongs to another node")))
	}
	if known && usable {
		known = !me.isOutdated(&summary)
	}
	if metaErr == nil && !known && summary.exists {
		return me.restoreFromMeta(log, err == nil)
	}
	if !known {
		return me.loadWithoutIdentity(log, metaErr)
	}
	me.last = me.Incarnation
	return me.checkMeta(log, &summary, metaErr)
}

// belongsToOther detects another node's identity without using the metadata: the node is listed among
// the directory's peers, and the WAL has a different lineage.
func (me *Identity) belongsToOther() bool {
	peers, err := ReadPeers(me.dir)
	since, _, missing := ReadLineage(filepath.Join(me.dir, WALDir))
	return err == nil && peers[me.Node] != "" && missing == nil && since != me.Lineage
}

// isOutdated reports whether the identity is older than the metadata or belongs to another node. If the
// two name different nodes, the WAL's lineage decides which is foreign, or else the list of peers.
func (me *Identity) isOutdated(f *metaSummary) bool {
	if f.disk == me.Disk {
		return f.opened > me.Incarnation
	}
	state, disk, opened, err := replayMeta(me.dir, me.keys)
	owner := ownerOf(state, disk)
	if err != nil || owner == nil {
		return false
	}
	if owner.ID == me.Node {
		return max(opened, owner.Incarnation) > me.Incarnation
	}
	if since, _, err := ReadLineage(filepath.Join(me.dir, WALDir)); err == nil { // the identity or the metadata is foreign
		return since != me.Lineage
	}
	peers, err := ReadPeers(me.dir)
	return err == nil && peers[me.Node] != ""
}

// checkMeta discards the metadata if any of it was lost. The replica may have forgotten a vote or an
// acknowledged entry, so it must rejoin as a new one.
func (me *Identity) checkMeta(log *slog.Logger, f *metaSummary, metaErr error) error {
	w := readProgress(me.dir)
	switch {
	case metaErr != nil:
	case !f.exists && !me.Promised:
		return nil
	case !f.exists:
		metaErr = errors.New("the file is missing or empty")
	case f.disk != me.Disk:
		metaErr = errors.New("the file belongs to another node")
	case f.opened < me.Opened || f.term < w.MetaTerm || f.index < w.MetaIndex:
		metaErr = errors.New("the file is truncated or is an outdated copy")
	default:
		return nil
	}
	return me.DiscardMeta(log, metaErr)
}

const metaRemedy = "no action is needed if this node becomes ready. If it does not, see Log messages in docs/recover/troubleshooting.md"

// DiscardMeta moves the metadata aside and gives the directory a new disk ID. It does not save the identity.
func (me *Identity) DiscardMeta(log *slog.Logger, why error) error {
	var kept []string
	for _, name := range []string{MetaFile, metaSnapshotsDir} {
		to, err := MoveAside(filepath.Join(me.dir, name))
		if err == nil {
			kept = append(kept, to)
		} else if !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	me.Disk, me.Promised, me.Founder, me.moved = randomHex(8), false, false, append(me.moved, kept...)
	log.Warn("local cluster metadata is unusable; fetching a new copy from the other nodes",
		"file", filepath.Join(me.dir, MetaFile), "why", why, "moved_to", kept, "remedy", metaRemedy)
	return nil
}

// restoreFromMeta rebuilds the identity from the metadata, which records the node that owns this disk.
func (me *Identity) restoreFromMeta(log *slog.Logger, exists bool) error {
	path, moved := filepath.Join(me.dir, IdentityFile), ""
	if exists {
		to, err := MoveAside(path)
		if err != nil {
			return err
		}
		moved = to
	}
	state, disk, opened, err := replayMeta(me.dir, me.keys)
	if err != nil {
		return err
	}
	n := ownerOf(state, disk)
	if n == nil {
		return me.loadWithoutIdentity(log, errors.New(MetaFile+" does not list this node as a member"))
	}
	*me = Identity{Node: n.ID, Disk: disk, Incarnation: max(n.Incarnation, opened), Cluster: state.ClusterID, Name: state.Name,
		Partitions: state.MaxPartitions(), Lineage: n.Lineage, Promised: true, Opened: opened, dir: me.dir, keys: me.keys}
	me.last = me.Incarnation
	problem := "missing"
	if moved != "" {
		me.moved, problem = []string{moved}, "unusable"
	}
	log.Warn("rebuilt the node identity file because it was "+problem,
		"file", path, "moved_to", moved, "id", n.ID, "remedy", "no action is needed")
	return nil
}

// ownerOf returns the node that has the disk ID, or nil.
func ownerOf(s *meta.State, disk string) *meta.Node {
	if s == nil {
		return nil
	}
	for _, id := range s.NodeIDs() {
		if s.Nodes[id].Disk == disk {
			return s.Nodes[id]
		}
	}
	return nil
}

// loadWithoutIdentity handles a directory without a usable identity. If the directory has other
// cluster files, it marks the identity as lost.
func (me *Identity) loadWithoutIdentity(log *slog.Logger, metaErr error) error {
	dir := me.dir
	*me = Identity{dir: dir, keys: me.keys}
	var left []string
	for _, name := range []string{IdentityFile, MetaFile, PeersFile, WALDir, ProgressFile, metaSnapshotsDir} {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			left = append(left, name)
		}
	}
	if len(left) == 0 {
		return nil
	}
	me.lost = true
	for _, name := range []string{IdentityFile, MetaFile, metaSnapshotsDir} {
		if _, err := MoveAside(filepath.Join(dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	metaErr = cmp.Or(metaErr, errors.New(IdentityFile+" and "+MetaFile+" are missing or unusable"))
	log.Warn("cannot determine this node's identity from its data directory; rejoining the cluster as a new member",
		"dir", dir, "found", left, "metadata", metaErr, "remedy", "make sure that --join lists the address of a running member")
	return nil
}
