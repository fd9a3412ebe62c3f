package group

import (
	"runtime"

	"github.com/hashicorp/raft"
)

// Raft reads all committed entries into its queue for the state machine, up to 128 batches of
// maxAppend entries, whatever their size. After a restart, that is the whole log on disk. So an
// entry that is read from disk for this queue leaves its data behind, and the applier reads it again.

// minUnloaded is the size of data below which the queue's own limit is enough.
const minUnloaded = entryOverhead

// unloadedMark is the Extensions of an entry without its data. It is never stored or sent.
var unloadedMark = []byte{0}

// unloadForQueue drops the data of an entry if the caller of GetLog is filling Raft's queue. The
// LogStore interface does not say why an entry is read, and an entry for a follower must be complete.
// If the library renames the function, entries keep their data. Only GetLog may call it.
func unloadForQueue(e *raft.Log) {
	if e.Type != raft.LogCommand || len(e.Data) < minUnloaded {
		return
	}
	var pc [1]uintptr
	runtime.Callers(3, pc[:]) // skips Callers, this function and GetLog
	if caller, _ := runtime.CallersFrames(pc[:]).Next(); caller.Function == "github.com/hashicorp/raft.(*Raft).processLogs" {
		e.Data, e.Extensions = nil, unloadedMark
	}
}

// reload returns e with its data. The entry is committed and not yet applied, so the log still has it.
func (l *log) reload(e *raft.Log) (*raft.Log, error) {
	if len(e.Extensions) == 0 || &e.Extensions[0] != &unloadedMark[0] {
		return e, nil
	}
	complete := new(raft.Log)
	return complete, l.disk.GetLog(e.Index, complete)
}
