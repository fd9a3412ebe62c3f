package txn

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/store"
)

func TestEvictionWaitsForABackupAndThenAbortsIt(t *testing.T) {
	ks, err := store.Open(store.Options{Partitions: 1, MaxMemory: 32 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	write := func(prefix string) { // 2 MB, twice the limit
		db := ks.View()
		db.Begin(1, false)
		db.LockAll()
		defer db.Unlock()
		for i := range 2000 {
			db.SetString(fmt.Append(nil, prefix, i), make([]byte, 1000), 0)
		}
	}
	write("a")
	write("b")
	write("c")
	cuts := &Cuts{host: &host.Host{Config: host.Config{Clock: clock.New(nil)}, Keyspace: ks}}
	cut := cuts.openCut()
	defer cut.Close()
	sn, err := cut.Set.Add(0)
	if err != nil {
		t.Fatal(err)
	}
	cut.Snapshots[0] = sn
	expect := func(now int64, want bool) {
		t.Helper()
		if got := ks.Pacer().Delay(time.UnixMilli(now)); got != want {
			t.Fatalf("at %d ms with %d bytes of copies: paused = %v", now, cut.Set.Copies(), got)
		}
	}

	expect(1000, false)
	write("a")
	expect(1100, true)
	copies := 0
	if err := sn.EachCopy(func(*store.Record) error { copies++; return nil }); err != nil || copies != 2000 {
		t.Fatalf("read %d copies: %v", copies, err)
	}
	expect(1400, false)

	write("b")
	expect(1500, true)
	expect(1900, true)
	expect(2100, false)
	write("c")
	for deadline := time.Now().Add(30 * time.Second); cut.Set.Copies() > 0 && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond) // the copies are freed without the reader
	}
	if _, err := sn.Next(); !errors.Is(err, store.ErrOutrun) || cut.Set.Copies() != 0 {
		t.Errorf("after the abort: error %v, %d bytes of copies", err, cut.Set.Copies())
	}
}
