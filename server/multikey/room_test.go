package multikey

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/store"
)

func TestRoomIsMadeOnlyBeforeLargeCopies(t *testing.T) {
	suite.Long(t)
	const size = 3_000_000
	for line, want := range map[string]int{
		"COPY a b": 1, "RENAME a b": 1, "BITOP NOT b a": 1, "SUNIONSTORE b {a}set": 1, "SORT {a}set ALPHA STORE b": 1,
		"COPY a small": 0, "RENAMENX a small": 0, "COPY small b": 0, "COPY huge b": 0,
		"SUNION {a}set b": 1, "SINTERSTORE b {a}set small": 0, "SORT {a}set BY w*": 1,
	} {
		n, calls := newPartitioned(t), 0
		n.runner.limit = 2 * size
		n.line("SETRANGE a %d x", size)
		n.line("SETRANGE huge %d x", 2*size)
		n.do([][]byte{[]byte("SADD"), []byte("{a}set"), make([]byte, size)})
		n.line("SADD {a}set x")
		n.line("SADD small x")
		n.makeRoom = func(bytes int64) {
			if calls++; bytes < size || n.copied > 1000 {
				t.Errorf("%s: made room for %d bytes after copying %d", line, bytes, n.copied)
			}
		}
		if reply := n.line("%s", line); calls != want {
			t.Errorf("%s: made room %d times, want %d; reply %.60q", line, calls, want, reply)
		}
	}
}

func TestLargeCollectionMovesWithoutBeingUnpacked(t *testing.T) {
	suite.Long(t)
	const elements, length = 25, 100_000
	for _, add := range []string{"RPUSH a %d%s", "SADD a %d%s", "HSET a %d %s", "ZADD a 1 %d%s", "XADD a 1-%d f %s"} {
		whole, parts := newNode(t, store.Options{}), newPartitioned(t)
		parts.runner.limit, parts.makeRoom = 1<<30, func(int64) {}
		var lines []string
		for i := range elements {
			lines = append(lines, fmt.Sprintf(add, i+1, strings.Repeat("x", length)))
		}
		lines = append(lines, "PEXPIRE a 5000", "SET b x", "COPY a b", "COPY a b DB 1", "COPY a b REPLACE",
			"RENAMENX a b", "RENAME a b", "EXISTS a", "PTTL b", "OBJECT ENCODING b")
		for _, line := range lines {
			if got, want := parts.line("%s", line), whole.line("%s", line); got != want {
				t.Fatalf("%s, %.20s: got %.40q, want %.40q", add, line, got, want)
			}
		}
		if parts.content("b") != whole.content("b") || !reflect.DeepEqual(parts.events, whole.events) {
			t.Errorf("%s: the value or the events differ: got %v, want %v", add, parts.events, whole.events)
		}
		if parts.mostCharged >= 2*elements*length {
			t.Errorf("%s: charged %d bytes", add, parts.mostCharged)
		}
	}
}
