package group

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestLogOnDiskKeepsLargeEntryWhileRaftReadsIt(t *testing.T) {
	l := newLog(NewBudget(4096), raft.NewInmemStore())
	defer l.close()
	large := make([]byte, 1<<16)
	if err := l.StoreLogs([]*raft.Log{{Index: 1, Data: large}, {Index: 2, Data: large}, {Index: 3}}); err != nil {
		t.Fatal(err)
	}
	if _, kept := l.recent(1); kept {
		t.Error("two entries above the budget are in memory")
	}
	for applied := range uint64(4) {
		l.reached(applied)
		if _, kept := l.recent(2); kept != (applied < 3) {
			t.Errorf("applied %d: entry 2 in memory: %v", applied, kept)
		}
	}
}
