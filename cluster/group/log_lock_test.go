package group

import (
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

// observedDisk reports the reads and deletions of a log store.
type observedDisk struct {
	raft.LogStore
	observe func(op string)
}

func (d observedDisk) GetLog(index uint64, out *raft.Log) error {
	d.observe("read")
	return d.LogStore.GetLog(index, out)
}

func (d observedDisk) DeleteRange(from, to uint64) error {
	d.observe("delete")
	return d.LogStore.DeleteRange(from, to)
}

func TestLogIsUnlockedDuringDiskAccess(t *testing.T) {
	var l *log
	var ops []string
	l = newLog(NewBudget(64<<10), observedDisk{raft.NewInmemStore(), func(op string) {
		if ops = append(ops, op); !l.mu.TryLock() {
			t.Fatalf("the log is locked during the last of %v", ops)
		}
		l.mu.Unlock()
	}})
	defer l.close()
	fill(t, l, 1, 100, 1, 1000)
	l.reached(90)
	if err := errors.Join(l.GetLog(2, new(raft.Log)), l.DeleteRange(1, 10), l.deleteCovered(), l.DeleteRange(95, 100), l.installed(position{200, 2})); err != nil {
		t.Fatal(err)
	}
	if want := []string{"read", "delete", "delete", "delete"}; !slices.Equal(ops, want) {
		t.Errorf("disk operations: %v, want %v", ops, want)
	}
}
