package group

import (
	"errors"
	"runtime"
	"strings"

	"github.com/hashicorp/raft"
)

// Raft reads all committed entries into its queue for the state machine, up to 128 batches of
// maxAppend entries, whatever their size. After a restart, that is the whole log on disk. So an
// entry that is read from disk for this queue leaves its data behind, and the applier reads the data.
// Likewise, Raft reads maxAppend entries for each request to a follower. The transport loads as many as it sends.

// maxLoaded is the size at which a request takes no further entry from disk.
const maxLoaded = 1 << 20

// minUnloaded is the size of data below which the queue's own limit is enough.
const minUnloaded = entryOverhead

// unloadedMark is the Extensions of an entry without its data. It is never stored or sent.
var unloadedMark = []byte{0}

// peeker is a log on disk that can read the header of an entry alone. See wal.Store.Peek.
type peeker interface {
	Peek(index uint64) (term uint64, kind raft.LogType, ok bool)
}

// readPurpose is the reason why Raft reads an entry.
type readPurpose uint8

const (
	forOther   readPurpose = iota // the caller needs the complete entry
	forQueue                      // of the state machine
	forRequest                    // to a follower
)

// callerPurpose identifies the caller of GetLog, because the LogStore interface does not say why an entry is read.
// If the library renames the functions, entries keep their data; see "Call stack inspection" in DESIGN.md.
// Only GetLog may call it.
func callerPurpose() readPurpose {
	var pc [1]uintptr
	runtime.Callers(3, pc[:]) // skips Callers, this function and GetLog
	switch strings.TrimPrefix(runtime.FuncForPC(pc[0]-1).Name(), "github.com/hashicorp/raft.(*Raft).") {
	case "processLogs":
		return forQueue
	case "setNewLogs", "setPreviousLog":
		return forRequest
	}
	return forOther
}

func isUnloaded(e *raft.Log) bool {
	return len(e.Extensions) > 0 && &e.Extensions[0] == &unloadedMark[0]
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
	if !isUnloaded(e) {
		return e, nil
	}
	if recent, ok := l.recent(e.Index); ok {
		return &recent, nil
	}
	complete := new(raft.Log)
	return complete, l.disk.GetLog(e.Index, complete)
}

// load completes the entries of a request, and reports whether it has left some out. Raft continues after the last
// entry that the request has once it is sent.
func (l *log) load(args *raft.AppendEntriesRequest) (shortened bool, err error) {
	var read []raft.Log
	var size int64
	for i, e := range args.Entries {
		if len(read) == 0 && isUnloaded(e) {
			if size >= maxLoaded {
				args.Entries = args.Entries[:i]
				return true, nil
			}
			if read, err = l.readFrom(e.Index); err != nil {
				return false, err
			}
		}
		if len(read) == 0 {
			continue
		}
		if read[0].Term != e.Term { // a new leader has replaced it
			return false, ErrNotLeader
		}
		*e, read = read[0], read[1:]
		size += cost(e)
	}
	return false, nil
}

// readFrom reads an entry from disk, and perhaps some that follow it.
func (l *log) readFrom(index uint64) ([]raft.Log, error) {
	if l.disk != nil {
		entries := make([]raft.Log, 1)
		err := l.disk.GetLog(index, &entries[0])
		if err != nil && !errors.Is(err, raft.ErrLogNotFound) {
			l.unreadable(err)
		}
		return entries, err
	}
	l.mu.RLock()
	files := l.spill.files
	b, ok := files.find(index)
	l.mu.RUnlock()
	if !ok {
		return nil, raft.ErrLogNotFound
	}
	entries, err := files.read(b)
	if err != nil {
		return nil, err // the hold expires, and the replica gets a new snapshot
	}
	return entries[index-b.first:], nil
}
