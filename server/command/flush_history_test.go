package command

import (
	"slices"
	"testing"

	"github.com/cachedserver/cached/server/store"
)

// recordedHistory lists the calls that a ChangeHistory receives.
type recordedHistory []string

func (h *recordedHistory) NoteChange(int, int, []byte) { *h = append(*h, "change") }
func (h *recordedHistory) NoteFlush(int)               { *h = append(*h, "flush") }

// A strict read of several partitions would otherwise miss a flush that has reached only some of them.
func TestFlushesReachTheChangeHistory(t *testing.T) {
	for _, name := range []string{"FLUSHDB", "FLUSHALL"} {
		r, history := newRigWith(t, store.Options{Seed: 1, Partitions: 2}), new(recordedHistory)
		r.call.DB.RestrictTo(0)
		r.call.History = history
		if r.do(name); !slices.Equal(*history, []string{"flush"}) {
			t.Errorf("%s recorded %q", name, *history)
		}
	}
}
