package monitor

import (
	"testing"
	"time"
)

func TestLinesEscapeArguments(t *testing.T) {
	got := formatLine(time.Unix(1339518083, 7412000), 3, "lua", [][]byte{[]byte("set"), []byte("a\"\n\xff")})
	if want := `+1339518083.007412 [3 lua] "set" "a\"\n\xff"` + "\r\n"; string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

type watcher struct{ lines int }

func (w *watcher) Send([]byte) { w.lines++ }

func TestRemovedWatchersReceiveNothing(t *testing.T) {
	var f Feed
	var a, b watcher
	f.add(&a)
	f.add(&b)
	f.Send(0, "lua", nil)
	f.Remove(&a)
	f.Send(0, "lua", nil)
	f.Remove(&b)
	if a.lines != 1 || b.lines != 2 || f.Active() {
		t.Errorf("got %d and %d lines, active %v; want 1, 2 and false", a.lines, b.lines, f.Active())
	}
}
