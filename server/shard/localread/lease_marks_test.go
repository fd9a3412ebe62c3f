package localread

import (
	"bytes"
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

func TestEntriesMarkTheKeysThatTheyMayChange(t *testing.T) {
	table, err := command.NewTable(command.Data())
	if err != nil {
		t.Fatal(err)
	}
	ks, err := store.Open(store.Options{Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	batch := func(lines ...string) []byte {
		var b wire.Batch
		for _, line := range lines {
			b.Add(bytes.Split([]byte(line), []byte(" ")))
		}
		return b.Append(nil)
	}
	effects := pack.AppendBytes([]byte{0}, protocol.AppendEntry(nil, &protocol.Entry{Version: 3, Commands: [][][]byte{{[]byte("DEL"), []byte("a")}}}))
	id := wire.TxID{Home: 1, Term: 1}.Append(nil)
	for name, c := range map[string]struct {
		kind uint8
		body []byte
		a, b bool // whether these keys are marked
	}{
		"a write and a read":  {wire.KindBatches, batch("SET a 1", "GET b"), true, false},
		"two batches":         {wire.KindBatches, append(batch("DEL a"), batch("INCR b")...), true, true},
		"a transaction":       {wire.KindBatches, batch("", "SET a 1"), true, false},
		"a destination":       {wire.KindBatches, batch("SUNIONSTORE b c"), false, true},
		"many keys":           {wire.KindBatches, batch("DEL" + strings.Repeat(" a", 10_000)), true, false},
		"too many keys":       {wire.KindBatches, batch("DEL" + strings.Repeat(" a", 40_000)), true, true},
		"a flush":             {wire.KindBatches, batch("FLUSHDB"), true, true},
		"a truncated batch":   {wire.KindBatches, batch("SET a 1")[:14], true, true},
		"effects":             {wire.KindEffects, effects, true, false},
		"a prepare":           {wire.KindPrepare, append(append(bytes.Clone(id), 1), effects...), true, false},
		"a decision":          {wire.KindDecide, append(append(bytes.Clone(id), 2, 3, 4), effects...), true, false},
		"a finish":            {wire.KindFinish, pack.AppendFlag(bytes.Clone(id), true), false, false},
		"a tick":              {wire.KindTick, nil, false, false},
		"a change of time":    {wire.KindRetime, []byte{2}, true, true},
		"a new list of peers": {wire.KindMirrors, []byte{1, 0}, true, true},
	} {
		r, pending := &Reader{host: &host.Host{Config: host.Config{Table: table}, Keyspace: ks}, sources: []*source{{Replica: new(replica.Replica)}}}, new(leaseState)
		r.sources[0].pending.Store(pending)
		e := wire.Entry{Version: 3, Kind: c.kind, Now: 1234}
		r.Stored(0, 7, append(e.AppendHead(nil), c.body...))
		if a, b := pending.changes([]byte("a"), 6), pending.changes([]byte("b"), 6); a != c.a || b != c.b {
			t.Errorf("%s: marks %v and %v, want %v and %v", name, a, b, c.a, c.b)
		}
		if pending.changes([]byte("a"), 7) || pending.uncommitted.Last() != 7 || pending.latest.Load() != 1234 {
			t.Errorf("%s: a mark outlasts the entry, or its index or time is missing", name)
		}
	}
}

func TestALeaseIsWantedWhileItPays(t *testing.T) {
	var d leaseDemand
	var applied uint64
	wanted := false
	run := func(ticks int, reads int64, entries uint64) bool {
		for range ticks {
			d.forwarded.Add(reads)
			applied += entries
			wanted = d.update(applied, wanted)
		}
		return wanted
	}
	switch {
	case run(100, 10, 10):
		t.Error("wanted with one read per entry")
	case !run(2, 15, 10):
		t.Error("not wanted with three reads per two entries")
	case !run(10, 0, 0):
		t.Error("given up after one idle second")
	case run(100, 0, 0):
		t.Error("kept by an idle node")
	case !run(100, 1000, 0) || run(1, 0, 100):
		t.Error("earlier reads keep it during a burst of writes")
	}
}

func TestLargeRepliesMakeALeasePayDespiteWrites(t *testing.T) {
	for size, want := range map[int]bool{100: false, 100_000: true} {
		r, wanted := &Reader{sources: []*source{{}}}, false
		for entries := range uint64(20) {
			r.sources[0].demand.forwarded.Add(1)
			r.CountReply(0, size)
			wanted = r.sources[0].demand.update(entries, wanted)
		}
		if wanted != want {
			t.Errorf("with one read of %d bytes per write, wanted is %t", size, wanted)
		}
	}
}
