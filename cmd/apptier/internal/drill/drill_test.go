package drill

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"time"
)

func TestADrillFailsOnABrokenBound(t *testing.T) {
	for _, held := range []bool{true, false} {
		var out bytes.Buffer
		d := Drill{Name: "toy", run: func(r *run) error {
			r.hold("first", 1, "1", held)
			r.hold("second", 2, "2", true)
			return nil
		}}
		err := d.on(newRun(t.Context(), nil, Options{Out: &out}))
		if errors.Is(err, ErrBound) == held || strings.Contains(out.String(), "[FAIL]") == held {
			t.Errorf("held: %v; %v\n%s", held, err, out.String())
		}
	}
}

func TestFailureTextMatchesCause(t *testing.T) {
	for want, got := range map[string]string{
		"request for /me failed: EOF":                          describeFailure("/me", answer{}, io.EOF),
		"request for /me was redirected to /login":             describeFailure("/me", answer{status: 303, to: "/login"}, nil),
		"request for /me returned HTTP status 502 after 2.42s": describeFailure("/me", answer{status: 502, took: 2418 * time.Millisecond}, nil),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
