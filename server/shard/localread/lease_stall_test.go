package localread

import (
	"testing"
	"time"
)

func TestCommitIndexIsDueOnlyWhileReadsStall(t *testing.T) {
	for name, test := range map[string]struct {
		readsPerEntry int
		gap           time.Duration
		want          bool
	}{
		"a hot key that rarely changes": {3, time.Millisecond, true},
		"a key that is rarely read":     {1, time.Second, false},
		"entries in quick succession":   {10, minStall / 10, false},
	} {
		var s commitStall
		due := false
		for i := range 100 {
			s.noteRefusal(uint64(1+i/test.readsPerEntry), time.Duration(i)*test.gap)
			due = due || s.due.Load()
		}
		if due != test.want {
			t.Errorf("%s: due is %v, want %v", name, due, test.want)
		}
	}
}
