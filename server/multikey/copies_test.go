package multikey

import (
	"reflect"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/store"
)

func TestLongStringMovesWithoutBeingUnpacked(t *testing.T) {
	suite.Long(t)
	const size = 300_000
	whole, parts := newNode(t, store.Options{}), newPartitioned(t)
	for _, source := range []string{"SET a " + strings.Repeat("x", size) + " PX 5000", "SETRANGE a 299999 y"} {
		for _, target := range []string{"DEL b", "RPUSH b x", "SET b " + strings.Repeat("z", size) + " PX 70"} {
			for _, move := range []string{"COPY a b", "COPY a b REPLACE", "COPY a b DB 1", "RENAME a b", "RENAMENX a b"} {
				for _, line := range []string{"DEL a", "DEL b", source, target, move, "GET a", "GET b", "PTTL b", "OBJECT ENCODING b"} {
					if got, want := parts.line("%s", line), whole.line("%s", line); got != want {
						t.Fatalf("%s, %.20s: got %.40q, want %.40q", move, line, got, want)
					}
				}
			}
		}
	}
	if !reflect.DeepEqual(parts.events, whole.events) {
		t.Errorf("events: got %v, want %v", parts.events, whole.events)
	}
	if parts.mostCharged < size || parts.mostCharged >= 2*size {
		t.Errorf("charged %d bytes for a value of %d", parts.mostCharged, size)
	}
}
