package group

import (
	"io"
	"maps"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// purposeRecorder is a log that records the result of callerPurpose for each function that reads it.
type purposeRecorder struct {
	*raft.InmemStore
	mu       *sync.Mutex
	purposes map[string]readPurpose
}

func (r *purposeRecorder) GetLog(index uint64, out *raft.Log) error {
	pc, _, _, _ := runtime.Caller(1)
	name := runtime.FuncForPC(pc).Name()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.purposes[name[strings.LastIndexByte(name, '.')+1:]] = callerPurpose()
	return r.InmemStore.GetLog(index, out)
}

func TestCallerPurposeRecognizesTheLibrarysFunctions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		_, leader := raft.NewInmemTransport("a")
		_, follower := raft.NewInmemTransport("b")
		leader.Connect("b", follower)
		members := raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}, {ID: "b", Address: "b", Suffrage: raft.Nonvoter}}}
		var mu sync.Mutex
		got := map[string]readPurpose{}
		for _, transport := range []*raft.InmemTransport{leader, follower} {
			config, disk, snapshots := raft.DefaultConfig(), raft.NewInmemStore(), raft.NewInmemSnapshotStore()
			config.LocalID, config.LogOutput = raft.ServerID(transport.LocalAddr()), io.Discard
			check(raft.BootstrapCluster(config, disk, disk, snapshots, transport, members))
			if transport == follower { // the leader replaces this entry
				check(disk.StoreLog(&raft.Log{Index: 2, Term: 1}))
			}
			r, err := raft.NewRaft(config, &raft.MockFSM{}, &purposeRecorder{disk, &mu, got}, disk, snapshots, transport)
			check(err)
			defer func() { check(r.Shutdown().Error()) }()
		}
		time.Sleep(5 * time.Second)

		want := map[string]readPurpose{
			"processLogs": forQueue, "setNewLogs": forRequest, "setPreviousLog": forRequest,
			"NewRaft": forOther, "appendEntries": forOther,
		}
		mu.Lock()
		defer mu.Unlock()
		if !maps.Equal(got, want) {
			t.Errorf("the callers of GetLog are %v, want %v; check callerPurpose against the library's source", got, want)
		}
	})
}
