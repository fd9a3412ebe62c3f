package wal

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/atrest"
)

func TestLargeEntryIsNotCopied(t *testing.T) {
	e := entry(1, 1, strings.Repeat("a", 4*minGap))
	var r records
	r.addEntry(Key{1, 1}, e)
	parts := r.appendParts(nil)
	if &parts[1][0] != &e.Data[0] || !bytes.Equal(bytes.Join(parts, nil), appendEntry(nil, Key{1, 1}, e)) {
		t.Fatal("the record is a copy, or differs from the contiguous encoding")
	}
}

func TestLargeEntriesSurviveReopening(t *testing.T) {
	inBothForms(t, func(t *testing.T, keys *atrest.Ring) {
		o, large := Options{Dir: t.TempDir(), Keys: keys}, strings.Repeat("ab", 4*minGap)
		entries := []*raft.Log{entry(1, 1, "a"), entry(2, 1, large), entry(3, 1, large[1:]), entry(4, 1, "b")}
		for round := range 2 {
			w := open(t, o)
			s := w.Store(Key{1, 1})
			if err := s.StoreLogs(entries[2*round:]); err != nil {
				t.Fatal(err)
			}
			for _, want := range entries {
				var got raft.Log
				if err := s.GetLog(want.Index, &got); err != nil || !bytes.Equal(got.Data, want.Data) {
					t.Errorf("round %d, entry %d: %d bytes, %v", round, want.Index, len(got.Data), err)
				}
			}
			if err := w.Close(); err != nil {
				t.Fatal(err)
			}
		}
	})
}
