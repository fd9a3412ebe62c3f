package chaos

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/wal"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
)

// The roles of the nodes. In a move, the leader and the follower are those of the last partition.
const (
	leaderRole = iota
	coordinatorRole
	followerRole
	sourceRole // in a move between partitions, a leader without a replica of the last one
	roleCount
)

// victimRoles lists the nodes that fail together. The first one's progress triggers the fault.
var victimRoles = map[string][]int{
	"leader":      {leaderRole},
	"coordinator": {coordinatorRole},
	"follower":    {followerRole},
	"majority":    {leaderRole, coordinatorRole},
	"all":         {followerRole, leaderRole, coordinatorRole, sourceRole},
	"source":      {sourceRole},
}

// point is the moment before the nth occurrence of an event. An event is a phase and an operation.
type point struct {
	victims, event string
	nth            int
}

func (p point) String() string { return fmt.Sprint(p.victims, " at ", p.event, " ", p.nth) }

func (p point) phase() string { return strings.Fields(p.event)[0] }

// reach records an event of node i, and starts the next fault if it is due. x may be nil.
func (x *trial) reach(i int, event string) {
	if x == nil || x.roles == nil || x.down[i] {
		return
	}
	role := slices.Index(x.roles, i)
	x.events[role][event]++
	if len(x.due) == 0 || x.active != nil {
		return
	}
	if f := x.due[0]; role == victimRoles[f.victims][0] && event == f.event && x.events[role][event] == f.nth {
		x.begin(f)
	}
}

// diskPhases are the functions whose disk operations form a phase. The outermost one counts.
var diskPhases = []string{"syncParent", "openChild", "settleSplit", "recoverChildren", "finishOnDisk", "syncCopies"}

// reachDisk records an operation on a file of a WAL. Outside diskPhases, its phase is "log" or "snapshot".
func (x *trial) reachDisk(i int, op, path string) {
	phase := "snapshot"
	if filepath.Ext(path) == ".wal" {
		phase = "log"
	}
	x.reach(i, callerPhase(phase)+" "+op)
}

// readDisk returns the error of a read from the WAL of node i.
func (x *trial) readDisk(i int) error {
	if f := x.active; f != nil && f.kind == readError && slices.Contains(x.victimsOf(*f), i) && callerPhase("") == "recoverChildren" {
		return syscall.EIO
	}
	return nil
}

// callerPhase returns the phase of the calling goroutine, or the given one.
func callerPhase(phase string) string {
	var callers [48]uintptr
	for _, pc := range callers[:runtime.Callers(2, callers[:])] {
		function := strings.TrimPrefix(filepath.Ext(runtime.FuncForPC(pc-1).Name()), ".")
		if i := slices.IndexFunc(diskPhases, func(name string) bool { return strings.EqualFold(name, function) }); i >= 0 {
			phase = diskPhases[i]
		}
	}
	return phase
}

// reachFile records an operation on the metadata or an old WAL, which are in the operating system's file system.
func (x *trial) reachFile(i int, op, path string) error {
	switch {
	case filepath.Base(path) == datadir.MetaFile && !x.stored[i].Equal(time.Now()): // a transaction writes several pages
		x.stored[i] = time.Now()
		if n := x.world.node(i); n != nil && n.log.Sealed() {
			x.reach(i, "step decision")
		} else {
			x.reach(i, "step metadata")
		}
	case strings.Contains(path, datadir.WALDir+datadir.AsideSuffix):
		if x.reachDisk(i, op, path); x.down[i] {
			return simdisk.ErrStopped
		}
	}
	return nil
}

// tracedFS reports every change to a file system before making it.
type tracedFS struct {
	wal.FS
	trial *trial
	node  int
}

func (fs tracedFS) report(op, path string) { fs.trial.reachDisk(fs.node, op, path) }

func (fs tracedFS) OpenFile(name string, flag int) (wal.File, error) {
	if flag&os.O_CREATE != 0 {
		fs.report("create", name)
	}
	f, err := fs.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	return tracedFile{f, fs, name}, nil
}

func (fs tracedFS) MkdirAll(dir string) error {
	fs.report("mkdir", dir)
	return fs.FS.MkdirAll(dir)
}

func (fs tracedFS) Rename(from, to string) error {
	fs.report("rename", from)
	return fs.FS.Rename(from, to)
}

func (fs tracedFS) Remove(name string) error {
	fs.report("remove", name)
	return fs.FS.Remove(name)
}

func (fs tracedFS) RemoveAll(dir string) error {
	fs.report("remove", dir)
	return fs.FS.RemoveAll(dir)
}

func (fs tracedFS) SyncDir(dir string) error {
	fs.report("syncdir", dir)
	return fs.FS.SyncDir(dir)
}

type tracedFile struct {
	wal.File
	fs   tracedFS
	name string
}

func (f tracedFile) report(op string) { f.fs.report(op, f.name) }

func (f tracedFile) ReadAt(b []byte, at int64) (int, error) {
	if err := f.fs.trial.readDisk(f.fs.node); err != nil {
		return 0, err
	}
	return f.File.ReadAt(b, at)
}

func (f tracedFile) Write(b []byte) (int, error) {
	f.report("write")
	return f.File.Write(b)
}

func (f tracedFile) WriteAt(b []byte, at int64) (int, error) {
	f.report("write")
	return f.File.WriteAt(b, at)
}

func (f tracedFile) Truncate(size int64) error {
	f.report("truncate")
	return f.File.Truncate(size)
}

func (f tracedFile) Sync() error {
	f.report("sync")
	return f.File.Sync()
}
