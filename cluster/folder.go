package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
)

// The files of a node's dir know of each other, so that one which is missing, damaged, older
// than the rest or another node's is found at the start, before anybody is answered by it:
//
//	node.json      last <= incarnation; opened is in meta.db and in the log, too
//	meta.db        disk as in node.json, opened
//	wal/lineage    lineage as in node.json
//	wal/log        opened; its segments reach as far as written.json says
//	written.json   how far meta.db and the log had come
//	peers.json     a hint
//
// What does not fit is moved aside and said, once. A node that lost its metadata or its log
// comes back as a new replica: others fill it. One that has lost who it was founds nothing.

// metaFacts are what meta.db says of itself.
type metaFacts struct {
	there  bool   // a replica of the meta group has lived in it
	disk   string // that it belongs to
	opened uint64 // incarnation that had it last; 0: the release did not note that
	term   uint64
	index  uint64 // of the last entry, or of the newest snapshot
	secret string // that connections prove, by ID; "": none yet
	text   string // of the secret that the cluster made; "": none
}

var (
	errInUse   = errors.New("in use by another process")
	errDamaged = errors.New("damaged")
	openedKey  = []byte("opened")
)

// readMetaFacts goes through all of meta.db.
func readMetaFacts(dir string, keys *atrest.Ring) (f metaFacts, err error) {
	path := filepath.Join(dir, metaFile)
	if info, err := os.Stat(path); errors.Is(err, os.ErrNotExist) || err == nil && info.Size() == 0 {
		return f, nil
	}
	err = guarded(func() error {
		store, err := openMetaStore(path, keys)
		if err != nil {
			return err
		}
		disk, err := store.Get(diskKey)
		f.there, f.disk = err == nil, string(disk)
		if id, err := store.Get(secretKey); err == nil {
			f.secret = string(id)
		}
		if text, err := store.Get(secretTextKey); err == nil {
			f.text = string(text)
		}
		f.opened, _ = store.GetUint64(openedKey)           //nolint:errcheck // 0: not noted
		f.term, _ = store.GetUint64([]byte("CurrentTerm")) //nolint:errcheck // 0: none yet
		err = store.check()
		if err == nil {
			f.index, err = reaches(group.Disk{Log: store, Stable: store}, dir, keys)
		}
		return errors.Join(err, store.Close())
	})
	return f, err
}

// guarded runs what reads a file that may be damaged: bbolt panics over wrong pages, and a
// file that was cut short faults.
func guarded(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		switch r := recover().(type) {
		case nil:
		case runtime.Error: // it says nothing that a person could use
			err = errDamaged
		default:
			err = fmt.Errorf("%w: %v", errDamaged, r)
		}
	}()
	return f()
}

// reaches is how far a meta replica's log and snapshots go, without a gap.
func reaches(d group.Disk, dir string, keys *atrest.Ring) (index uint64, err error) {
	snapshots, err := openMetaSnapshots(dir, keys)
	if err != nil {
		return 0, err
	}
	d.Snapshots = snapshots
	return d.Whole()
}

// load reads the identity that the dir has, and sees to what does not fit.
func (me *identity) load(log *slog.Logger) error {
	known, err := me.read()
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	facts, fault := readMetaFacts(me.dir, me.keys)
	defer func() { // whichever of the two files is whole
		me.Secret, me.OwnSecret = cmp.Or(facts.secret, me.Secret), cmp.Or(facts.text, me.OwnSecret)
	}()
	if errors.Is(fault, errInUse) || errors.Is(fault, os.ErrPermission) || errors.Is(fault, atrest.ErrKey) {
		return fault
	}
	usable := fault == nil && facts.there
	if known && (!usable || facts.disk == me.Disk) && me.belongsToOther() {
		return me.loadWithoutIdentity(log, cmp.Or(fault, errors.New("the cluster metadata and the identity file in the data directory belong to another node")))
	}
	if known && usable {
		known = !me.isOutdated(&facts)
	}
	if fault == nil && !known && facts.there {
		return me.restoreFromMeta(log, err == nil)
	}
	if !known {
		return me.loadWithoutIdentity(log, fault)
	}
	me.last = me.Incarnation
	return me.checkMeta(log, &facts, fault)
}

// belongsToOther says that an identity is another node's though no metadata tells: it is among the
// peers that the folder knows, and the log is not its own.
func (me *identity) belongsToOther() bool {
	peers, err := readPeers(me.dir)
	since, _, missing := readLineage(filepath.Join(me.dir, walDir))
	return err == nil && peers[me.Node] != "" && missing == nil && since != me.Lineage
}

// isOutdated says that an identity is older than the metadata beside it, or another node's: the log
// tells, and a node is not among its own peers.
func (me *identity) isOutdated(f *metaFacts) bool {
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
	if since, _, err := readLineage(filepath.Join(me.dir, walDir)); err == nil { // one of the two is another node's
		return since != me.Lineage
	}
	peers, err := readPeers(me.dir)
	return err == nil && peers[me.Node] != ""
}

// checkMeta sees to it that a meta replica which has lost anything is a new one, since it
// has forgotten what it promised.
func (me *identity) checkMeta(log *slog.Logger, f *metaFacts, fault error) error {
	w := readWritten(me.dir)
	switch {
	case fault != nil:
	case !f.there && !me.Promised:
		return nil
	case !f.there:
		fault = errors.New("missing")
	case f.disk != me.Disk:
		fault = errors.New("the cluster metadata in the data directory belongs to another node")
	case f.opened < me.Opened || f.term < w.MetaTerm || f.index < w.MetaIndex:
		fault = errors.New("the cluster metadata in the data directory is truncated or is an outdated copy")
	default:
		return nil
	}
	return me.loseMeta(log, fault)
}

const metaRemedy = "no action is needed if a majority of nodes is running. Otherwise, restore this node's entire data directory from a backup. " +
	"To create a new cluster instead, move the directory away"

// loseMeta moves the metadata aside and makes the dir another disk.
func (me *identity) loseMeta(log *slog.Logger, why error) error {
	var kept []string
	for _, name := range []string{metaFile, metaSnapshotsDir} {
		to, err := setAside(filepath.Join(me.dir, name))
		if err == nil {
			kept = append(kept, to)
		} else if !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	me.Disk, me.Promised, me.Founder, me.moved = randomHex(8), false, false, append(me.moved, kept...)
	log.Warn("local cluster metadata is unusable; fetching a new copy from the other nodes",
		"file", filepath.Join(me.dir, metaFile), "why", why, "moved_to", kept, "remedy", metaRemedy)
	return nil
}

// restoreFromMeta makes the identity again of the metadata, which knows which node has this disk.
func (me *identity) restoreFromMeta(log *slog.Logger, there bool) error {
	path, moved := filepath.Join(me.dir, identityFile), ""
	if there {
		to, err := setAside(path)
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
		return me.loadWithoutIdentity(log, errors.New("this data directory does not belong to any node listed in the cluster metadata"))
	}
	*me = identity{Node: n.ID, Disk: disk, Incarnation: max(n.Incarnation, opened), Cluster: state.ClusterID, Name: state.Name,
		Partitions: len(state.Partitions), Lineage: n.Lineage, Promised: true, Opened: opened, dir: me.dir, keys: me.keys}
	me.last = me.Incarnation
	if moved != "" {
		me.moved = []string{moved}
	}
	log.Warn("rebuilt the node identity file from the cluster metadata. The file was missing, corrupt, outdated or from another node",
		"file", path, "moved_to", moved, "id", n.ID, "remedy", "nothing")
	return nil
}

// ownerOf is the node that has a disk; nil: none has.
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

// loadWithoutIdentity sees to a dir without an identity. If there is anything else in it, a node has lived
// here: this one joins others, under a new name, and founds nothing.
func (me *identity) loadWithoutIdentity(log *slog.Logger, fault error) error {
	dir := me.dir
	*me = identity{dir: dir, keys: me.keys}
	var left []string
	for _, name := range []string{identityFile, metaFile, peersFile, walDir, writtenFile, metaSnapshotsDir} {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			left = append(left, name)
		}
	}
	if len(left) == 0 {
		return nil
	}
	me.lost = true
	for _, name := range []string{identityFile, metaFile, metaSnapshotsDir} {
		if _, err := setAside(filepath.Join(dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	log.Warn("the data directory has cluster files but no usable node identity file. This node will not create a cluster; it will join the existing cluster as a new member",
		"dir", dir, "found", left, "metadata", fault, "remedy", "specify running nodes with --join, or move the directory away to create a new cluster")
	return nil
}

// replayMeta is the metadata as meta.db has it.
func replayMeta(dir string, keys *atrest.Ring) (s *meta.State, disk string, opened uint64, err error) {
	store, err := openMetaStore(filepath.Join(dir, metaFile), keys)
	if err != nil {
		return nil, "", 0, err
	}
	defer store.Close() //nolint:errcheck // was only read
	name, err := store.Get(diskKey)
	if err != nil {
		return nil, "", 0, err
	}
	opened, _ = store.GetUint64(openedKey) //nolint:errcheck // 0: not noted
	snapshots, err := openMetaSnapshots(dir, keys)
	if err != nil {
		return nil, "", 0, err
	}
	m := &replayed{state: meta.New()}
	err = group.Disk{Log: store, Stable: store, Snapshots: snapshots}.Replay(m)
	return m.state, string(name), opened, err
}

// replayed is a group.Machine that only reads the log of the meta group.
type replayed struct{ state *meta.State }

// Apply implements group.Machine.
func (m *replayed) Apply(_, _ uint64, data []byte) {
	if len(data) < 8 {
		return
	}
	if cmd, err := meta.Decode(data[8:]); err == nil {
		m.state, _ = meta.Apply(m.state, cmd) //nolint:errcheck // refusals are part of the log
	}
}

// Snapshot implements group.Machine.
func (m *replayed) Snapshot() (group.Snapshot, error) { return stateSnapshot{m.state}, nil }

// Restore implements group.Machine.
func (m *replayed) Restore(r io.Reader) (err error) {
	m.state, err = meta.Read(r)
	return err
}
