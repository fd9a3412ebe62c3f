package chaos

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
)

// doctored is a cluster whose status is altered.
type doctored struct {
	*world
	alter func(*cluster.Status)
}

func (d doctored) status(node int) *cluster.Status {
	s := d.world.status(node)
	if s != nil {
		d.alter(s)
	}
	return s
}

// TestAuditorDetectsMisleadingStatus cuts the power of a node that has the only replica of some partitions.
func TestAuditorDetectsMisleadingStatus(t *testing.T) {
	only := func(what, remedy string) func(*cluster.Status) {
		return func(s *cluster.Status) { s.Problems = []cluster.Problem{{What: what, Remedy: remedy}} }
	}
	for _, c := range []struct {
		name, want string
		alter      func(*cluster.Status)
	}{
		{"unaltered", "", func(*cluster.Status) {}},
		{"ok", "is ok", func(s *cluster.Status) { s.State = "ok" }},
		{"wrong node", "no problem that names n2", only("node n1 is unreachable", "restart it")},
		{"wrong cause", "no problem that names n2", only("the disk of node n2 is full", "free up space")},
		{"futile advice", "nothing changed", only("node n2 is unreachable", "wait a moment")},
		{"false tolerance", "claimed to tolerate", func(s *cluster.Status) { s.Tolerance.Failures = 1 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			inCalm(t, 1, time.Hour, func(w *world) {
				time.Sleep(5 * time.Second) // placement settles
				a := newAuditor(doctored{w, c.alter}, w.notes, w.parts, simulatedStall)
				stop := a.watch()
				err := a.strike(machineFaultNamed("powerCut"), []int{2}, longFault, rand.New(rand.NewPCG(1, 1)))
				stop()
				got := strings.Join(a.violations, "\n")
				if err != nil || !strings.Contains(got, c.want) || c.want == "" && (got != "" || a.explained.Load() == 0) {
					w.t.Errorf("%v; error %v; violations %q, want %q", a, err, got, c.want)
				}
			}, setup{nodes: 3, replicas: 1, appendfsync: "always"}.apply)
		})
	}
}
