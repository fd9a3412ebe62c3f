package group

import (
	"runtime"

	"github.com/hashicorp/raft"
)

// Raft reads all committed entries into its queue for the state machine, up to 128 batches of
// maxAppend entries, whatever their size. After a restart, that is the whole log on disk. So an
// entry that is read from disk for this queue leaves its data behind, and the applier reads the data.

// minUnloaded is the size of data below which the queue's own limit is enough.
const minUnloaded = entryOverhead

// unloadedMark is the Extensions of an entry without its data. It is never stored or sent.
var unloadedMark = []byte{0}

// peeker is a log on disk that can read the header of an entry alone. See wal.Store.Peek.
type peeker interface {
	Peek(index uint64) (term uint64, kind raft.LogType, ok bool)
}

// fillsQueue reports whether the caller of GetLog is filling Raft's queue. The
// LogStore interface does not say why an entry is read, and an entry for a follower must be complete.
// If the library renames the function, entries keep their data. Only GetLog may call it.
func fillsQueue() bool {
	var pc [1]uintptr
	runtime.Callers(3, pc[:]) // skips Callers, this function and GetLog
	caller, _ := runtime.CallersFrames(pc[:]).Next()
	return caller.Function == "github.com/hashicorp/raft.(*Raft).processLogs"
}

// getUnloaded is getOld without the data of a command. It avoids reading the data, because all groups fill their
// queues at the same time. That garbage would outrun the collector, and a full node would evict keys for it.
func (l *log) getUnloaded(index uint64, out *raft.Log) error {
	if disk, ok := l.disk.(peeker); ok {
		if term, kind, ok := disk.Peek(index); ok && kind == raft.LogCommand {
			*out = raft.Log{Index: index, Term: term, Type: kind, Extensions: unloadedMark}
			return nil
		}
	}
	err := l.getOld(index, out)
	if err == nil && out.Type == raft.LogCommand && len(out.Data) >= minUnloaded {
		out.Data, out.Extensions = nil, unloadedMark
	}
	return err
}

// reload returns e with its data. The entry is committed and not yet applied, so the log still has it.
func (l *log) reload(e *raft.Log) (*raft.Log, error) {
	if len(e.Extensions) == 0 || &e.Extensions[0] != &unloadedMark[0] {
		return e, nil
	}
	complete := new(raft.Log)
	return complete, l.disk.GetLog(e.Index, complete)
}
