package group

import (
	"bytes"
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/spool"
)

// SpillDir returns a directory that a log can spill to, or skips the test.
func SpillDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	f, err := createSpillFile(dir)
	if err != nil {
		t.Skip(err)
	}
	discardFile(f)
	return dir
}

func TestSpilledEntriesAreEncryptedAndChecked(t *testing.T) {
	s := newSpill(SpillDir(t), position{4, 1}, 5)
	defer s.close()
	secret := bytes.Repeat([]byte("secret"), spillBufferBytes)
	b, err := s.write([]raft.Log{{Index: 5, Term: 2, Extensions: []byte{opener}}, {Index: 6, Term: 2, Type: raft.LogConfiguration, Data: secret}})
	if err != nil {
		t.Fatal(err)
	}
	s.add(b)
	got, err := s.read(b)
	if err != nil || got[0].Extensions[0] != opener || got[1].Type != raft.LogConfiguration || !bytes.Equal(got[1].Data, secret) {
		t.Fatalf("the entries have changed: %v", err)
	}
	raw := make([]byte, b.Size)
	if _, err := b.File.ReadAt(raw, 0); err != nil || bytes.Contains(raw, secret[:12]) {
		t.Errorf("the file has plaintext: %v", err)
	}
	if _, err := b.File.WriteAt([]byte{^raw[2]}, 2); err != nil {
		t.Fatal(err)
	}
	if _, err := s.read(b); !errors.Is(err, spool.ErrCorrupt) {
		t.Errorf("reading a changed file: %v", err)
	}
}

func TestTheFastPathTakesNoSpilledEntry(t *testing.T) {
	l := newLog(NewBudget(4096), nil)
	l.append([]*raft.Log{{Index: 7, Term: 1}})
	l.spill.files = newSpill("", position{4, 1}, 5)
	l.spill.files.add(spillBlock{first: 5, last: position{6, 1}})
	if _, ok := l.after(6, 1); !ok {
		t.Error("the entries in memory are refused")
	}
	if _, ok := l.after(5, 1); ok {
		t.Error("an entry would be sent without its data")
	}
}

// The log can be trimmed between Raft's reads of two consecutive entries.
func TestTheAnchorIsNeverSentAsAnEntry(t *testing.T) {
	l := newLog(NewBudget(4096), nil)
	l.anchor = position{7, 1}
	var e raft.Log
	if err := l.GetLog(7, &e); err != nil {
		t.Fatal(err)
	}
	if _, err := l.load(&raft.AppendEntriesRequest{Entries: []*raft.Log{&e}}); err == nil {
		t.Error("a follower would get an empty entry in place of a write")
	}
}

func TestARequestLoadsLimitedBytesFromDisk(t *testing.T) {
	l := newLog(NewBudget(4096), raft.NewInmemStore())
	var args raft.AppendEntriesRequest
	for i := range uint64(5) {
		if err := l.disk.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: make([]byte, maxLoaded/2)}); err != nil {
			t.Fatal(err)
		}
		args.Entries = append(args.Entries, &raft.Log{Index: i + 1, Term: 1, Extensions: unloadedMark})
	}
	if shortened, err := l.load(&args); err != nil || !shortened || len(args.Entries) != 2 || len(args.Entries[1].Data) != maxLoaded/2 {
		t.Errorf("the request has %d entries: %v", len(args.Entries), err)
	}
}
