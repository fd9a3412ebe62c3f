package group

import (
	"bytes"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/bufpool"
)

func pooledValue(index uint64) []byte { return bytes.Repeat([]byte{byte(index)}, 20_000) }

// pooledLog returns a log with the only references to five entries, and Raft's copies of them.
func pooledLog(t *testing.T, disk raft.LogStore) (l *log, copies []*raft.Log) {
	bufpool.Poison()
	l = newLog(NewBudget(4<<10), disk)
	for i := uint64(1); i <= 5; i++ {
		e := &raft.Log{Index: i, Term: 1, Data: bufpool.Clone(pooledValue(i))}
		if err := l.StoreLog(e); err != nil {
			t.Fatal(err)
		}
		bufpool.Release(e.Data)
		copies = append(copies, e)
	}
	return l, copies
}

func TestRequestsNeverCarryReleasedEntries(t *testing.T) {
	l, copies := pooledLog(t, nil)
	pinned := l.pin(copies[:1])
	l.reached(5)
	if !bytes.Equal(copies[0].Data, pooledValue(1)) {
		t.Error("a pinned entry was released")
	}
	if pinned.release(); bytes.Equal(copies[0].Data, pooledValue(1)) {
		t.Error("an entry was not released with its last reference")
	}
	late := &raft.AppendEntriesRequest{Entries: copies[1:]}
	l.pin(late.Entries).release()
	if _, err := l.load(late); err == nil {
		t.Error("entries that were dropped after GetLog can still be sent")
	}
}

func TestUnappliedEntriesStayValidAfterLeavingMemory(t *testing.T) {
	l, queued := pooledLog(t, nil)
	l.close()
	for _, e := range queued {
		if !bytes.Equal(e.Data, pooledValue(e.Index)) {
			t.Errorf("entry %d was released before it was applied", e.Index)
		}
	}
}

func TestAStoreMayKeepTheDataOfEntries(t *testing.T) {
	l, _ := pooledLog(t, raft.NewInmemStore())
	l.reached(5)
	l.close()
	var e raft.Log
	if err := l.disk.GetLog(5, &e); err != nil || !bytes.Equal(e.Data, pooledValue(5)) {
		t.Errorf("the stored entry has changed: %v", err)
	}
}
