package operations

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestReplicasChangeUnderLoad has a running cluster keep fewer copies, and more again.
func TestReplicasChangeUnderLoad(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(4))
	l := startLoad(t, r, 4, false)
	l.wrote(1000)
	for i, copies := range []int{2, 1, 4, 3} {
		b := r.Node(i)
		if _, err := b.Client(t).Do("CONFIG", "SET", "replicas", strconv.Itoa(copies)); err != nil {
			t.Fatal(err)
		}
		noError(t, r.Node(0).AwaitStatus(strconv.Itoa(copies)+" copies of each partition", 2*time.Minute, func(s *cluster.Status) bool { return hasCopies(s, copies) }))
		l.wrote(1000)
		for _, b := range r.Nodes() {
			if got := configGet(t, b, "replicas"); got != fmt.Sprintf("[replicas %d]", copies) {
				t.Errorf("%s says %q", b.ID, got)
			}
		}
	}
	l.steady()

	// A restart brings the cluster's number, whatever the node is told.
	b := r.Node(3)
	noError(t, b.Stop(time.Minute))
	noError(t, b.Start("--replicas", "1"))
	noError(t, b.AwaitReady(time.Minute))
	if got := configGet(t, b, "replicas"); got != "[replicas 3]" {
		t.Errorf("after a restart with --replicas 1: %q", got)
	}
	if !b.Logged("ignoring --replicas", "CONFIG SET replicas") {
		t.Error("it does not say so")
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

// configGet is what a node says of a setting.
func configGet(t *testing.T, b *testcluster.Node, name string) string {
	t.Helper()
	v, err := b.Client(t).Do("CONFIG", "GET", name)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%s", v)
}
