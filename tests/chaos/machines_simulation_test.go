package chaos

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/wal"
	"github.com/cachedserver/cached/protocol"
)

// machine is the simulated hardware of a node. It outlives the node's restarts.
type machine struct {
	boots       atomic.Int64
	clockOffset atomic.Int64
	resumeAt    atomic.Int64 // Unix ns
	diskThawed  atomic.Pointer[chan struct{}]
	diskSlow    atomic.Bool
	diskFull    atomic.Bool
	onDiskOp    func(op, path string) error // may be nil
}

var _ sim.Process = (*machine)(nil)

func (m *machine) Wake() {
	for time.Now().UnixNano() < m.resumeAt.Load() {
		time.Sleep(time.Until(time.Unix(0, m.resumeAt.Load())))
	}
}

func (m *machine) DiskOp(op, path string) error {
	if thawed := m.diskThawed.Load(); thawed != nil {
		<-*thawed
	}
	if m.diskSlow.Load() && op == "sync" {
		time.Sleep(slowDiskLatency)
	}
	// The metadata store overwrites its pages, which needs no space.
	if m.diskFull.Load() && (op == "append" || op == "write" && filepath.Ext(path) == ".wal") {
		return syscall.ENOSPC
	}
	if m.onDiskOp != nil {
		return m.onDiskOp(op, path)
	}
	return nil
}

func (m *machine) wallClock() time.Time { return time.Now().Add(time.Duration(m.clockOffset.Load())) }

// machineFS makes a simulated disk as slow as the other files of its machine.
type machineFS struct {
	wal.FS
	machine *machine
}

func (fs machineFS) OpenFile(name string, flag int) (wal.File, error) {
	f, err := fs.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	return machineFile{f, fs.machine}, nil
}

type machineFile struct {
	wal.File
	machine *machine
}

func (f machineFile) Sync() error { return errors.Join(f.machine.DiskOp("sync", ""), f.File.Sync()) }

func (f machineFile) WriteAt(b []byte, at int64) (int, error) {
	if err := f.machine.DiskOp("write", ""); err != nil {
		return 0, err
	}
	return f.File.WriteAt(b, at)
}

func (w *world) machine(i int) *machine {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.machines) <= i {
		w.machines = append(w.machines, new(machine))
	}
	return w.machines[i]
}

// configureMachine gives node i its boot ID and disk.
func (w *world) configureMachine(o *cluster.Options, i int) {
	m := w.machine(i)
	o.BootID, o.Sync = fmt.Sprint("boot ", m.boots.Load()), "always"
	if w.everySecond {
		o.Sync = "everysec"
	}
	o.LogFS = w.logFS(i)
}

// hasSimulatedDisks is false with appendfsync everysec, because a rebooted node then moves its WAL
// directory aside, which only the operating system's file system supports.
func (w *world) hasSimulatedDisks() bool { return w.durable && !w.everySecond }

// logFS returns nil for the operating system's file system.
func (w *world) logFS(i int) wal.FS {
	if w.trial != nil {
		return tracedFS{w.disk(i), w.trial, i}
	}
	if !w.hasSimulatedDisks() {
		return nil
	}
	return machineFS{w.disk(i), w.machine(i)}
}

var _ testbed = (*world)(nil)

func (w *world) request(i int, words ...string) (protocol.Reply, outcome) {
	return w.do(i, 1, words...)
}

func (w *world) status(i int) (s *cluster.Status) {
	_, o := w.ask(i, func(n *simulated, out *protocol.Writer) {
		s = n.node.Status(context.Background())
		out.OK()
	})
	if o != done {
		return nil
	}
	return s
}

func (w *world) changeMetadata(i int) bool {
	result := make(chan error, 1)
	w.ask(i, func(n *simulated, _ *protocol.Writer) {
		n.node.ProposeMeta(meta.Command{Kind: meta.SetSettings, Names: map[string]string{"audit": "yes"}}, func(err error) { result <- err })
	})
	select {
	case err := <-result:
		return err == nil
	case <-time.After(patience):
		return false
	}
}

func (w *world) killNode(i int) { w.crash(i) }

func (w *world) startNode(i int) error {
	w.open(i)
	return nil
}

func (w *world) cutPower(nodes []int) (err error) {
	for _, i := range nodes {
		w.net.Crash(name(i))
	}
	for _, i := range nodes {
		w.crash(i)
		w.machine(i).boots.Add(1)
		err = errors.Join(err, tearWAL(w.logFS(i), w.folder(i)))
	}
	return err
}

// tearWAL appends an incomplete record to the WAL in a data directory, as a write that a power cut
// interrupted leaves it. A nil fs is the operating system's file system.
func tearWAL(fs wal.FS, dataDir string) (err error) {
	dir := filepath.Join(dataDir, datadir.WALDir, "log")
	number, end, _ := wal.FindEnd(fs, dir) // the number is 0 after an error
	if number == 0 {
		return nil
	}
	var f interface {
		io.WriterAt
		io.Closer
	}
	if path := filepath.Join(dir, fmt.Sprintf("%016x.wal", number)); fs == nil {
		f, err = os.OpenFile(path, os.O_WRONLY, 0)
	} else {
		f, err = fs.OpenFile(path, os.O_WRONLY)
	}
	if err != nil {
		return err
	}
	const length, written = 2000, 700
	_, err = f.WriteAt(append(binary.LittleEndian.AppendUint32(nil, length), bytes.Repeat([]byte{0xa5}, written)...), end)
	return errors.Join(err, f.Close())
}

func (w *world) suspend(i int, d time.Duration) error {
	w.machine(i).resumeAt.Store(time.Now().Add(d).UnixNano())
	time.Sleep(d)
	return nil
}

func (w *world) setClock(i int, offset time.Duration) error {
	w.machine(i).clockOffset.Store(int64(offset))
	return nil
}

func (w *world) hangDisk(i int) (undo, error) {
	thawed := make(chan struct{})
	w.machine(i).diskThawed.Store(&thawed)
	return func() error { close(thawed); return nil }, nil
}

func (w *world) slowDisk(i int) (undo, error) {
	w.machine(i).diskSlow.Store(true)
	return func() error { w.machine(i).diskSlow.Store(false); return nil }, nil
}

func (w *world) fillDisk(i int) (undo, error) {
	w.machine(i).diskFull.Store(true)
	w.disk(i).Fill()
	return func() error {
		w.machine(i).diskFull.Store(false)
		w.disk(i).MakeRoom()
		return nil
	}, nil
}

func (w *world) dropPackets(i, percent int) (undo, error) {
	w.net.DropPackets(name(i), float64(percent)/100)
	return func() error { w.net.DropPackets(name(i), 0); return nil }, nil
}
