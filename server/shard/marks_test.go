package shard_test

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

var markedPartition = layout.New(parts).Of([]byte("{k}"))

// newMirroredFake returns a cluster that mirrors the keys {k}*, once setup has run.
func newMirroredFake(t *testing.T, setup ...string) *fake {
	f := newFake(t, 3, 0)
	for _, line := range setup {
		f.client(0).do(line)
	}
	for _, n := range f.nodes {
		n.log.SetMirrors([]marks.Mirror{{Name: "m", Version: 1, Prefixes: []string{"{k}"}}})
	}
	for end := time.Now().Add(time.Minute); !f.mirrorState().Known; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the partition has not logged the mirror")
		}
	}
	return f
}

func (f *fake) mirrorState() marks.MirrorState {
	return f.leader(markedPartition).log.MirrorState(markedPartition, "m", 1)
}

// marks lists the keys that have marks in databases 0 and 1. A plus sign follows a mark that outlives its key.
func (n *node) marks() (list []string) {
	db := n.ks.View()
	db.Begin(time.Now().UnixMilli(), true)
	for i := range 2 {
		db.Select(i)
		db.ScanMarks(0, 1<<20, func(key []byte, m store.Mark) {
			list = append(list, fmt.Sprint(i, string(key), map[bool]string{true: "+"}[m.Outlives]))
		})
	}
	slices.Sort(list)
	return list
}

// Stored entries of version 2 mark the keys that a command names, and later ones the keys that it changes.
func TestMarksFollowTheEntryVersion(t *testing.T) {
	for version, want := range map[uint8][]string{
		2: {"0{k}empty+", "0{k}list", "0{k}old", "0{k}to+"},
		3: {"0{k}absent+", "0{k}list", "0{k}old+", "1{k}to"},
	} {
		f := newMirroredFake(t, "SET {k}old x", "RPUSH {k}list a b c")
		b := wire.Batch{Origin: 1, Seq: 1, Flags: wire.FlagWrites | wire.FlagMemory}
		for _, line := range []string{"DEL {k}absent", "LMPOP 2 {k}empty {k}list LEFT", "COPY {k}list {k}to DB 1", "EXPIRE {k}old 1000"} {
			b.Add(bytes.Fields([]byte(line)))
		}
		e := wire.Entry{Version: version, Kind: wire.KindBatches, Now: time.Now().UnixMilli()}
		f.leader(markedPartition).Propose(markedPartition, b.Append(e.AppendHead(nil)), func(error) {})
		f.client(0).do("SET x{k} v") // is applied after that entry
		f.settle()

		for _, n := range f.nodes {
			if got := n.marks(); !slices.Equal(got, want) {
				t.Errorf("version %d, node %s: marks %v, want %v", version, n.id, got, want)
			}
		}
	}
}

func TestSnapshotsKeepFlushedDatabases(t *testing.T) {
	f := newMirroredFake(t)
	f.client(0).do("FLUSHDB")
	sn, err := f.leader(markedPartition).log.Snapshot(markedPartition)
	if err != nil {
		t.Fatal(err)
	}
	defer sn.Close()
	var b bytes.Buffer
	if _, err := sn.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	next := (markedPartition + 1) % len(f.nodes)
	if err := f.nodes[next].log.Restore(markedPartition, &b); err != nil {
		t.Fatal(err)
	}
	f.move(markedPartition, next)
	if s := f.mirrorState(); s.Emptied != 0 || !reflect.DeepEqual(s.Flushed, map[int]uint64{0: 1}) {
		t.Errorf("after FLUSHDB and a restore: %+v", s)
	}
}
