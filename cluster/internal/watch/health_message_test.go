package watch

import (
	"reflect"
	"testing"

	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/internal/metagroup"
)

func TestHealthMessageRoundTrip(t *testing.T) {
	// The literals are unkeyed, so that a new field cannot be left out of the encoding unnoticed.
	type state health.State
	type score health.Score
	type report health.Report
	type hint metagroup.Hint
	full := healthMessage{health.Report(report{health.State(state{health.Stalls, 1, true, true, 2}), 3, new(health.Score(score{4, 5}))}), metagroup.Hint(hint{"a", 6}), ""}
	for _, want := range []healthMessage{{}, full} {
		b := want.encode()
		for _, extra := range []string{"", "a field of a later release"} {
			if got, ok := decodeHealthMessage(append(b, extra...)); !ok || !reflect.DeepEqual(got, want) {
				t.Errorf("decoded %+v, %v; want %+v", got, ok, want)
			}
		}
		for n := range b {
			if _, ok := decodeHealthMessage(b[:n]); ok {
				t.Errorf("accepted %d of %d bytes", n, len(b))
			}
		}
	}
}
