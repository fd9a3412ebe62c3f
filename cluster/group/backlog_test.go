package group

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/wal"
)

// queueRecorder is a raft.FSM that passes on the entries of Raft's queue.
type queueRecorder struct {
	raft.FSM
	entries chan *raft.Log
}

func (r queueRecorder) Apply(e *raft.Log) any {
	r.entries <- e
	return nil
}

func TestBacklogIsQueuedWithoutItsData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		config, disk, snapshots := raft.DefaultConfig(), raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		config.LocalID, config.LogOutput = "a", io.Discard
		_, transport := raft.NewInmemTransport("a")
		check(raft.BootstrapCluster(config, disk, disk, snapshots, transport, raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}}}))
		data := bytes.Repeat([]byte("x"), 1000)
		check(disk.StoreLog(&raft.Log{Index: 2, Term: 1, Data: data}))
		l, fsm := newLog(NewBudget(4096), disk), queueRecorder{entries: make(chan *raft.Log, 1)}
		defer l.close()
		r, err := raft.NewRaft(config, fsm, l, disk, snapshots, transport)
		check(err)
		defer func() { check(r.Shutdown().Error()) }()

		queued := <-fsm.entries
		if queued.Data != nil {
			t.Error("the queued entry holds its data")
		}
		applied, err := l.reload(queued)
		check(err)
		var sent raft.Log
		check(l.GetLog(2, &sent))
		for _, e := range []*raft.Log{applied, &sent} {
			if !bytes.Equal(e.Data, data) || e.Extensions != nil {
				t.Errorf("entry has %d bytes and extensions %v", len(e.Data), e.Extensions)
			}
		}
	})
}

// readCounter counts the entries that are read completely.
type readCounter struct {
	*wal.Store
	reads int
}

func (c *readCounter) GetLog(index uint64, out *raft.Log) error {
	c.reads++
	return c.Store.GetLog(index, out)
}

func TestBacklogIsReadFromDiskOnce(t *testing.T) {
	w, err := wal.Open(wal.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	disk := &readCounter{Store: w.Store(wal.Key{})}
	l := newLog(NewBudget(4096), disk)
	defer l.close()
	data := bytes.Repeat([]byte("x"), 1000)
	for _, e := range []*raft.Log{
		{Index: 1, Term: 3, Type: raft.LogConfiguration, Data: data},
		{Index: 2, Term: 4, Data: data},
		{Index: 3, Term: 5, Data: data[:10]},
	} {
		if err := disk.StoreLog(e); err != nil {
			t.Fatal(err)
		}
		disk.reads = 0
		var queued raft.Log
		if err := l.getUnloaded(e.Index, &queued); err != nil || queued.Term != e.Term || queued.Type != e.Type {
			t.Fatalf("entry %d is queued as %+v, %v", e.Index, queued, err)
		}
		if applied, err := l.reload(&queued); err != nil || !bytes.Equal(applied.Data, e.Data) || disk.reads != 1 {
			t.Errorf("entry %d has %d bytes after %d reads, %v", e.Index, len(applied.Data), disk.reads, err)
		}
	}
}

func TestUnsplitClusterWithACacheBatchesWebPages(t *testing.T) {
	const page = 100 << 10
	b := NewBudget(DefaultBudget)
	if b.AddGroups(3); b.batchLimit() < page {
		t.Errorf("the limit with three groups is %d bytes", b.batchLimit())
	}
	if b.AddGroups(1); b.batchLimit() != lazyBytes {
		t.Errorf("the limit with four groups is %d bytes", b.batchLimit())
	}
}
