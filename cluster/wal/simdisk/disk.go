// Package simdisk is a file system in memory for tests of what is kept on disk.
//
// It counts everything that changes it, and fails the n-th change in a way that disks fail:
// with an error, by being full from then on, or because the process or the machine ends
// there. A write that fails leaves its first half. After a crash a disk holds what was
// synced and, sector by sector, perhaps what was not.
package simdisk

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/cachedserver/cached/cluster/wal"
)

// Fault is what happens at a change.
type Fault int

// The faults.
const (
	Error Fault = iota + 1 // EIO, once; a sync that fails forgets what it should have written
	Full                   // ENOSPC for all that needs room, until MakeRoom
	Stop                   // the process ends: nothing is done any more
)

// ErrStopped is what a process is told that should not be there any more.
var ErrStopped = errors.New("cannot access the disk because the simulated process has stopped")

// Disk is a file system: a wal.FS.
type Disk struct {
	mu      sync.Mutex
	names   map[string]*inode
	lasting map[string]*inode // the names as of the last SyncDir of their directory
	dirs    map[string]bool

	changes int // so far
	at      int // the change that fails; 0: none
	fault   Fault
	full    bool
	stopped bool
}

var _ wal.FS = (*Disk)(nil)

// inode is a file's content, as it is and as it was synced.
type inode struct {
	data, synced []byte
	from, to     int // what was changed since, or was forgotten by a sync that failed
}

// New returns an empty disk.
func New() *Disk {
	return &Disk{names: map[string]*inode{}, lasting: map[string]*inode{}, dirs: map[string]bool{}}
}

// FailAt has the n-th change from now on fail.
func (d *Disk) FailAt(n int, f Fault) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.at, d.fault = d.changes+n, f
}

// Failed reports whether the fault has happened.
func (d *Disk) Failed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.at > 0 && d.changes >= d.at
}

// End is Stop at once.
func (d *Disk) End() {
	d.mu.Lock()
	d.stopped = true
	d.mu.Unlock()
}

// Fill has the disk be full until MakeRoom.
func (d *Disk) Fill() { d.setFull(true) }

// MakeRoom ends that the disk is full, or that it would have been by FailAt.
func (d *Disk) MakeRoom() {
	d.setFull(false)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.fault == Full && d.changes < d.at {
		d.at = 0
	}
}

func (d *Disk) setFull(yes bool) {
	d.mu.Lock()
	d.full = yes
	d.mu.Unlock()
}

// change counts one, and returns why it is not made. It must be called with mu held.
func (d *Disk) change(op, name string, needsRoom bool) error {
	d.changes++
	var err error
	if d.changes == d.at {
		switch d.fault {
		case Error:
			err = syscall.EIO
		case Full:
			d.full = true
		case Stop:
			d.stopped = true
		}
	}
	switch {
	case d.stopped:
		err = ErrStopped
	case d.full && needsRoom:
		err = syscall.ENOSPC
	}
	if err != nil {
		return &os.PathError{Op: op, Path: name, Err: err}
	}
	return nil
}

// Crash returns the disk as the next process finds it. If only the process has ended, all
// that was written is there. If the machine has, what was not synced is lost, or, with a
// random source, each of its sectors may be.
func (d *Disk) Crash(machine bool, some *rand.Rand) *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	next, names := New(), d.names
	if machine && some == nil {
		names = d.lasting
	}
	for dir := range d.dirs {
		next.dirs[dir] = true
	}
	for _, name := range sorted(names) {
		data := names[name].data
		if machine {
			data = names[name].left(some)
		}
		n := &inode{data: slices.Clone(data), synced: slices.Clone(data)}
		next.names[name], next.lasting[name] = n, n
	}
	return next
}

// HasSynced reports whether text is in the synced part of any file.
func (d *Disk) HasSynced(text string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, n := range d.lasting {
		if strings.Contains(string(n.synced), text) {
			return true
		}
	}
	return false
}

const sector = 512

// left is what a machine's end leaves of a file.
func (n *inode) left(some *rand.Rand) []byte {
	if some == nil {
		return n.synced
	}
	b := make([]byte, len(n.data))
	copy(b, n.synced)
	for at := 0; at < len(b); at += sector {
		if end := min(at+sector, len(b)); some.IntN(2) == 0 {
			copy(b[at:end], n.data[at:end])
		}
	}
	return b
}

func sorted(names map[string]*inode) []string {
	var all []string
	for name := range names {
		all = append(all, name)
	}
	slices.Sort(all)
	return all
}

// OpenFile implements wal.FS.
func (d *Disk) OpenFile(name string, flag int) (wal.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.names[name]
	switch {
	case n == nil && flag&os.O_CREATE == 0:
		return nil, &os.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	case n == nil:
		if err := d.change("create", name, true); err != nil {
			return nil, err
		}
		n = &inode{}
		d.names[name] = n
	case flag&os.O_TRUNC != 0:
		if err := d.change("truncate", name, false); err != nil {
			return nil, err
		}
		n.resize(0)
	}
	return &file{disk: d, inode: n, name: name}, nil
}

// ReadDir implements wal.FS.
func (d *Disk) ReadDir(dir string) ([]string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.dirs[dir] {
		return nil, &os.PathError{Op: "readdir", Path: dir, Err: fs.ErrNotExist}
	}
	var in []string
	for _, name := range sorted(d.names) {
		if filepath.Dir(name) == dir {
			in = append(in, filepath.Base(name))
		}
	}
	return in, nil
}

// MkdirAll implements wal.FS. A directory lasts at once.
func (d *Disk) MkdirAll(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dirs[dir] {
		return nil
	}
	if err := d.change("mkdir", dir, true); err != nil {
		return err
	}
	d.dirs[dir] = true
	return nil
}

// Rename implements wal.FS.
func (d *Disk) Rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.names[from] == nil {
		return &os.PathError{Op: "rename", Path: from, Err: fs.ErrNotExist}
	}
	if err := d.change("rename", from, false); err != nil {
		return err
	}
	d.names[to] = d.names[from]
	delete(d.names, from)
	return nil
}

// Remove implements wal.FS.
func (d *Disk) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.names[name] == nil {
		return &os.PathError{Op: "remove", Path: name, Err: fs.ErrNotExist}
	}
	if err := d.change("remove", name, false); err != nil {
		return err
	}
	delete(d.names, name)
	return nil
}

// RemoveAll implements wal.FS. It lasts at once.
func (d *Disk) RemoveAll(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.dirs[dir] {
		return nil
	}
	if err := d.change("remove", dir, false); err != nil {
		return err
	}
	for _, name := range sorted(d.names) {
		if strings.HasPrefix(name, dir+"/") {
			delete(d.names, name)
			delete(d.lasting, name)
		}
	}
	delete(d.dirs, dir)
	return nil
}

// SyncDir implements wal.FS.
func (d *Disk) SyncDir(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.change("sync", dir, false); err != nil {
		return err
	}
	for name := range d.lasting {
		if filepath.Dir(name) == dir && d.names[name] == nil {
			delete(d.lasting, name)
		}
	}
	for name, n := range d.names {
		if filepath.Dir(name) == dir {
			d.lasting[name] = n
		}
	}
	return nil
}

// Export copies the files to the same paths in the operating system's file system.
func (d *Disk) Export() (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, n := range d.names {
		err = errors.Join(err, os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, n.data, 0o600))
	}
	return err
}

// String lists the files, for a test that fails.
func (d *Disk) String() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	var b strings.Builder
	for _, name := range sorted(d.names) {
		fmt.Fprintf(&b, "%s: %d bytes\n", name, len(d.names[name].data))
	}
	return b.String()
}
