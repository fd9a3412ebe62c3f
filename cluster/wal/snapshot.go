package wal

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/writeback"
)

// Snapshots are the snapshot files of one replica: raft.SnapshotStore. A file
// comes to its name whole and synced; the newest one is kept.
//
//	magic   8 bytes  "CSNP" 0 0 0 1
//	length  4 bytes  of meta, little endian
//	sum     4 bytes  CRC-32C of meta
//	meta    JSON of raft.SnapshotMeta
//	the machine's bytes to the end (package group frames and sums them)
//
// All of it may be encrypted (package atrest).
type Snapshots struct {
	fs    FS
	keys  *atrest.Ring
	dir   string
	begun *atomic.Uint64 // names what is not whole yet
}

// ErrOlder says that a snapshot came too late: there is a newer one.
var ErrOlder = errors.New("a newer snapshot already exists")

const (
	snapshotMagic  = "CSNP\x00\x00\x00\x01"
	snapshotSuffix = ".snap"
	unfinished     = "new-"
	maxMeta        = 16 << 20
)

func (w *WAL) snapshotDir(k Key) string {
	return filepath.Join(w.opts.Dir, fmt.Sprintf("snapshots-%d.%d", k.Group, k.Generation))
}

// Snapshots returns a replica's snapshots.
func (w *WAL) Snapshots(k Key) *Snapshots {
	return &Snapshots{w.opts.FS, w.opts.Keys, w.snapshotDir(k), &w.begun}
}

// Create implements raft.SnapshotStore.
func (s *Snapshots) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, cIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	if err := s.fs.MkdirAll(s.dir); err != nil {
		return nil, err
	}
	if err := s.fs.SyncDir(filepath.Dir(s.dir)); err != nil {
		return nil, err
	}
	meta := raft.SnapshotMeta{Version: version, ID: fmt.Sprintf("%016x-%016x", index, term), Index: index, Term: term, Configuration: c, ConfigurationIndex: cIndex}
	k, err := s.create(meta)
	if err != nil {
		return nil, err
	}
	if err := k.begin(); err != nil {
		return nil, errors.Join(err, k.Cancel())
	}
	return k, nil
}

// Sync makes the snapshots that List returns durable. Without it, that holds only after their sinks were closed successfully.
func (s *Snapshots) Sync() error {
	if err := s.fs.SyncDir(s.dir); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// create makes a file that is no snapshot yet.
func (s *Snapshots) create(meta raft.SnapshotMeta) (*snapshotSink, error) {
	name := filepath.Join(s.dir, fmt.Sprint(unfinished, s.begun.Add(1)))
	f, err := s.fs.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return nil, err
	}
	sealed := s.keys.NewWriter(writeback.NewWriter(f))
	return &snapshotSink{store: s, meta: meta, name: name, file: f, sealed: sealed, w: bufio.NewWriterSize(sealed, 256<<10)}, nil
}

type snapshotSink struct {
	store  *Snapshots
	meta   raft.SnapshotMeta
	name   string // until it is whole
	file   File   // nil: it has ended
	sealed *atrest.Writer
	w      *bufio.Writer
}

func (k *snapshotSink) begin() error {
	meta, err := json.Marshal(k.meta)
	if err != nil {
		return err
	}
	head := binary.LittleEndian.AppendUint32([]byte(snapshotMagic), uint32(len(meta)))
	head = binary.LittleEndian.AppendUint32(head, crc32.Checksum(meta, castagnoli))
	_, err = k.w.Write(append(head, meta...))
	return err
}

// ID implements raft.SnapshotSink.
func (k *snapshotSink) ID() string { return k.meta.ID }

// Write implements raft.SnapshotSink.
func (k *snapshotSink) Write(p []byte) (int, error) { return k.w.Write(p) }

// Close implements raft.SnapshotSink: only now the snapshot exists. One that is older than
// what is there is ErrOlder: a snapshot only ever replaces an older one.
func (k *snapshotSink) Close() error {
	if k.file == nil {
		return nil
	}
	if err := errors.Join(k.w.Flush(), k.sealed.Close(), k.file.Sync()); err != nil {
		return errors.Join(err, k.Cancel())
	}
	newest, err := k.store.newest()
	if err == nil && newest > k.meta.ID {
		err = ErrOlder
	}
	if err != nil {
		return errors.Join(err, k.Cancel())
	}
	if err := k.publish(); err != nil {
		return err
	}
	k.store.clean(k.meta.ID)
	return nil
}

// publish gives the file, which is synced, the name of a snapshot.
func (k *snapshotSink) publish() error {
	err := k.file.Close()
	k.file = nil
	if err == nil {
		err = k.store.fs.Rename(k.name, filepath.Join(k.store.dir, k.meta.ID+snapshotSuffix))
	}
	if err == nil {
		err = k.store.fs.SyncDir(k.store.dir)
	}
	return err
}

// Cancel implements raft.SnapshotSink.
func (k *snapshotSink) Cancel() error {
	if k.file == nil {
		return nil
	}
	_ = k.file.Close()
	k.file = nil
	return k.store.fs.Remove(k.name)
}

// clean removes all but one snapshot, and what was begun and never ended. What cannot be
// removed harms nobody: the newest counts, and the next one cleans again.
func (s *Snapshots) clean(id string) {
	names, _ := s.fs.ReadDir(s.dir)
	for _, name := range names {
		if name != id+snapshotSuffix {
			_ = s.fs.Remove(filepath.Join(s.dir, name))
		}
	}
}

// newest returns the name of the newest snapshot, "" if there is none. Names are in order of index and term.
func (s *Snapshots) newest() (id string, err error) {
	names, err := s.fs.ReadDir(s.dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", err
	}
	for _, name := range names {
		if found, ok := strings.CutSuffix(name, snapshotSuffix); ok {
			id = max(id, found)
		}
	}
	return id, nil
}

// List implements raft.SnapshotStore. A damaged file is an error: to go on
// without it would be to forget what it held.
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	for tries := 1; ; tries++ {
		id, err := s.newest()
		if err != nil || id == "" {
			return nil, err
		}
		meta, r, err := s.Open(id)
		if errors.Is(err, os.ErrNotExist) && tries < mostReplaced {
			continue // a newer one took its place just now
		}
		if err != nil {
			return nil, err
		}
		return []*raft.SnapshotMeta{meta}, r.Close()
	}
}

// mostReplaced is how often in a row the newest snapshot may be replaced while it is looked at.
const mostReplaced = 10

// Open implements raft.SnapshotStore.
func (s *Snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	path := filepath.Join(s.dir, id+snapshotSuffix)
	f, err := s.fs.OpenFile(path, os.O_RDONLY)
	if err != nil {
		return nil, nil, err
	}
	size, err := f.Size()
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("cannot open the snapshot file: %w", err), f.Close())
	}
	in, err := s.keys.NewReader(f, path)
	if errors.Is(err, atrest.ErrKey) {
		return nil, nil, errors.Join(fmt.Errorf("cannot open the snapshot file: %w", err), f.Close())
	}
	var meta *raft.SnapshotMeta
	if err == nil {
		meta, err = readMeta(in, in.Length(size))
	}
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("%w: %s: %w", ErrCorrupt, path, err), f.Close())
	}
	return meta, snapshotFile{in, f}, nil
}

// snapshotFile is an open snapshot.
type snapshotFile struct {
	io.Reader
	io.Closer
}

// readMeta leaves the text of a file, which is size long, at the machine's bytes.
func readMeta(in io.Reader, size int64) (*raft.SnapshotMeta, error) {
	var head [16]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint32(head[8:])
	if string(head[:8]) != snapshotMagic || n > maxMeta {
		return nil, errRecord
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(in, b); err != nil {
		return nil, err
	}
	if crc32.Checksum(b, castagnoli) != binary.LittleEndian.Uint32(head[12:]) {
		return nil, errRecord
	}
	var meta raft.SnapshotMeta
	if err := json.Unmarshal(b, &meta); err != nil {
		return nil, err
	}
	meta.Size = size - int64(len(head)) - int64(n)
	return &meta, nil
}
