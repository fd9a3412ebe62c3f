package group

import (
	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/bufpool"
)

// The data of a command may be in a buffer from bufpool. Raft copies slices of it without counting references, so
// these slices may be read only under the rules in ../BUFFERS.md.

// mayBeRecycled reports whether an entry's data can become invalid when the log drops the entry.
func mayBeRecycled(e *raft.Log) bool {
	return e.Type == raft.LogCommand && len(e.Data) >= bufpool.Smallest/2
}

// retainData takes the log's reference to the data of a new entry.
func retainData(e *raft.Log) {
	if mayBeRecycled(e) {
		bufpool.Retain(e.Data)
	} else {
		bufpool.Detach(e.Data)
	}
}

// copyingLog is a log on disk that keeps no slice of the entries that it stores. raft.InmemStore is not one.
type copyingLog interface{ CopiesEntries() }

// shareWithDisk keeps the data of entries valid for a store that may refer to it.
func (l *log) shareWithDisk(entries []*raft.Log) {
	if _, copies := l.disk.(copyingLog); !copies {
		for _, e := range entries {
			bufpool.Detach(e.Data)
		}
	}
}

// dropData gives up the log's reference. It must be called with mu held.
func (l *log) dropData(e *raft.Log) {
	switch {
	case !mayBeRecycled(e):
	case e.Index <= l.applied:
		bufpool.Release(e.Data)
	default: // it may be in Raft's queue for the state machine
		bufpool.Detach(e.Data)
	}
}

// pins are references to the data of entries.
type pins [][]byte

func (p pins) release() {
	for _, data := range p {
		bufpool.Release(data)
	}
}

// pin keeps the data of entries from GetLog valid until the result is released. It marks the entries that have
// left memory in the meantime as unloaded.
func (l *log) pin(entries []*raft.Log) (p pins) {
	for _, e := range entries {
		if !mayBeRecycled(e) {
			continue
		}
		if e.Data = l.retainAt(position{e.Index, e.Term}); e.Data == nil {
			e.Extensions = unloadedMark
		} else {
			p = append(p, e.Data)
		}
	}
	return p
}

// retainAt returns the data of an entry with a new reference, or nil if the entry is not in memory.
func (l *log) retainAt(at position) []byte {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.entries.n == 0 || at.index < l.first || at.index > l.last() {
		return nil
	}
	e := l.entries.at(int(at.index - l.first))
	if e.Term != at.term {
		return nil
	}
	bufpool.Retain(e.Data)
	return e.Data
}

// getDetached is GetLog for a caller that keeps the data.
func (l *log) getDetached(index uint64, out *raft.Log) error {
	if !l.getFromMemory(index, out) {
		return l.getOld(index, out)
	}
	if !mayBeRecycled(out) {
		return nil
	}
	if out.Data = l.retainAt(position{index, out.Term}); out.Data == nil {
		return l.getOld(index, out)
	}
	bufpool.Detach(out.Data)
	return nil
}
