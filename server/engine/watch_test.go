package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
)

func (b *bench) watch(serial uint64, key string) engine.Guard {
	return b.e.WatchAs(engine.GuardID{Owner: 7, Serial: serial}, 1, b.e.Keyspace().View(), 1000, []byte(key))
}

func (b *bench) expectGuards(t *testing.T, want string, guards ...engine.Guard) {
	t.Helper()
	batch := engine.Batch{DB: b.e.Keyspace().View(), Now: 1000, Body: func(*engine.Tx) {}, Guards: guards}
	got := "intact"
	if b.e.Transact(&batch); batch.Lost && batch.Broken {
		got = "lost"
	} else if batch.Broken {
		got = "changed"
	}
	if got != want {
		t.Errorf("the guards are %s, want %s", got, want)
	}
}

func TestUnrelatedWritesBreakNoGuard(t *testing.T) {
	b := newBench(t)
	var guards []engine.Guard
	for i := range uint64(3000) {
		guards = append(guards, b.watch(i, fmt.Sprint("job:", i)))
		b.run(fmt.Sprintf("SET other:%d 1", i))
	}
	b.run("SWAPDB 0 1")
	b.run("SWAPDB 0 1")
	b.expectGuards(t, "intact", guards...)
	b.e.Unwatch(guards[1:]...) // rebuilds the maps
	b.run("SET job:0 1")
	b.run("DEL job:0")
	b.expectGuards(t, "changed", guards[0])
}

func TestGuardSeesAKeyThatWasSwappedTwice(t *testing.T) {
	b := newBench(t)
	b.run("SET absent 1")
	b.run("MOVE absent 1")
	b.run("SET present 1")
	absent, present := b.watch(1, "absent"), b.watch(2, "present")
	b.run("SWAPDB 0 1")
	b.run("SWAPDB 0 1")
	b.expectGuards(t, "changed", absent)
	b.expectGuards(t, "changed", present)
}

func TestDroppedGuardStaysLost(t *testing.T) {
	for _, drop := range []func(*engine.Engine){
		func(e *engine.Engine) { e.DropGuards(0) },
		func(e *engine.Engine) { e.AgeGuards(0) },
		func(e *engine.Engine) { e.RetainGuards(7, 3, []uint64{1, 3}) },
	} {
		b := newBench(t)
		g := b.watch(2, "k")
		b.e.RetainGuards(7, 1, nil) // a delayed report
		b.e.RetainGuards(7, 2, []uint64{2})
		b.expectGuards(t, "intact", g)
		drop(b.e)
		b.expectGuards(t, "lost", g)
		b.e.WatchAs(g.GuardID, 2, b.e.Keyspace().View(), 1000, g.Key) // a duplicate request
		b.expectGuards(t, "lost", g)
	}
}

func TestImportedGuardsKeepTheirState(t *testing.T) {
	from, to := newBench(t), newBench(t)
	early := from.watch(1, "k")
	from.run("SET k 1")
	from.run("DEL k")
	late := from.watch(1<<40, "k")
	for ids := from.e.GuardsIn(0); len(ids) > 0; {
		var piece []byte
		piece, ids = from.e.ExportGuards(nil, ids, 1)
		to.e.ImportGuards(0, &pack.Reader{Rest: piece})
	}
	to.expectGuards(t, "changed", early)
	to.expectGuards(t, "intact", engine.ReadGuard(&pack.Reader{Rest: late.Append(nil)}))
}

func TestGuardsOfOtherNodesAreLimited(t *testing.T) {
	b, key := newBench(t), strings.Repeat("k", 9<<20)
	b.e.Keyspace().SetMaxMemory(64 << 20)
	g := b.watch(1, key)
	if b.e.HasRoomForGuard(g.Key) {
		t.Error("there is room for 18 MiB of guards")
	}
	if b.e.Unwatch(g); !b.e.HasRoomForGuard(g.Key) {
		t.Error("a released guard still counts")
	}
}

func TestHistoryDecidesAGuardUntilItIsOverwritten(t *testing.T) {
	b := newBench(t)
	b.e.Keyspace().SetMaxMemory(32 << 20)
	const capacity = 8192
	index := uint64(0)
	write := func(key string) {
		index++
		b.e.NoteChange(0, 0, []byte(key))
		b.e.Applied(0, index)
	}
	untracked := func(key string) engine.Guard {
		g := engine.Guard{GuardID: engine.GuardID{Owner: 7, Serial: index}, Key: []byte(key), Position: b.e.Position(0)}
		return engine.ReadGuard(&pack.Reader{Rest: g.Append(nil)})
	}

	early := untracked("k")
	write("k")
	late := untracked("k")
	for range capacity - 1 {
		write("other")
	}
	b.expectGuards(t, "changed", early)
	write("other")
	b.expectGuards(t, "lost", early)
	b.expectGuards(t, "intact", late)

	write("other")
	b.expectGuards(t, "intact", late) // it is tracked now
	b.e.Unwatch(late)
	b.expectGuards(t, "lost", late)

	beforeResync := untracked("k")
	b.e.DropGuards(0)
	b.expectGuards(t, "lost", beforeResync)
	index++ // the snapshot's last entry
	write("other")
	b.expectGuards(t, "lost", beforeResync)
	b.expectGuards(t, "intact", untracked("k"))
}
