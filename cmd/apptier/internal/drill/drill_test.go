package drill

import (
	"bytes"
	"errors"
	"strings"
	"testing"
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
		if errors.Is(err, ErrBound) == held || strings.Contains(out.String(), "NOT MET") == held {
			t.Errorf("held: %v; %v\n%s", held, err, out.String())
		}
	}
}
