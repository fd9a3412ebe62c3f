package operations

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/tests/suite"
)

// TestReplicasChangeUnderLoad has a running cluster keep fewer copies, and more again.
func TestReplicasChangeUnderLoad(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := newRack(t, 4)
	l := r.startLoad(4, false)
	l.wrote(1000)
	for i, copies := range []int{2, 1, 4, 3} {
		b := r.boxes[i]
		if _, err := b.client().Do("CONFIG", "SET", "replicas", strconv.Itoa(copies)); err != nil {
			t.Fatal(err)
		}
		r.boxes[0].await(strconv.Itoa(copies)+" copies of each partition", 2*time.Minute, func(s *cluster.Status) bool { return hasCopies(s, copies) })
		l.wrote(1000)
		for _, b := range r.boxes {
			if got := b.setting("replicas"); got != fmt.Sprintf("[replicas %d]", copies) {
				t.Errorf("%s says %q", b.name, got)
			}
		}
	}
	l.steady()

	// A restart brings the cluster's number, whatever the node is told.
	b := r.boxes[3]
	b.stop(time.Minute)
	b.start("--replicas", "1")
	b.awaitReady(time.Minute)
	if got := b.setting("replicas"); got != "[replicas 3]" {
		t.Errorf("after a restart with --replicas 1: %q", got)
	}
	if !b.said("ignoring --replicas", "CONFIG SET replicas") {
		t.Errorf("it does not say so:\n%s", tail(b.log.String(), 2000))
	}
}

// hasCopies tells whether each partition has so many copies that are caught up, and no more.
func hasCopies(s *cluster.Status, copies int) bool {
	carried := 0
	for i := range s.Nodes {
		carried += s.Nodes[i].Replicas
	}
	return s.Copies == copies && carried == copies*s.Count && s.Healthy == s.Count && len(s.Moves) == 0 && s.State == "ok"
}

// setting is what a node says of a setting.
func (b *box) setting(name string) string {
	b.rack.t.Helper()
	v, err := b.client().Do("CONFIG", "GET", name)
	if err != nil {
		b.rack.t.Fatal(err)
	}
	return fmt.Sprintf("%s", v)
}
