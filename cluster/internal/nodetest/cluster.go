package nodetest

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
)

// Fast are options with which silence is noticed in seconds.
func Fast(o cluster.Options) cluster.Options {
	o.Heartbeat = 150 * time.Millisecond
	if o.DeadAfter == 0 {
		o.DeadAfter = 4 * time.Second
	}
	return o
}

// Trio starts three nodes that form a cluster; the options may name the first and its dir.
func Trio(t *testing.T, o cluster.Options) []*Peer {
	t.Helper()
	o.Dir, o.NodeID = cmp.Or(o.Dir, t.TempDir()), cmp.Or(o.NodeID, "a")
	all := []*Peer{Start(t, o)}
	o.Join = []string{all[0].Addr()}
	for _, id := range []string{"b", "c"} {
		o.Dir, o.NodeID = t.TempDir(), id
		all = append(all, Start(t, o))
	}
	Eventually(t, 20*time.Second, "three nodes", Formed(cmp.Or(o.Replicas, 3), all...))
	return all
}

// Again starts a closed node anew: the same dir, an empty memory.
func Again(t *testing.T, n *Peer, known *Peer) *Peer {
	t.Helper()
	o := n.Opts
	o.Join = []string{known.Addr()}
	return Start(t, o)
}

// Fill increments the counter "kept" in each of 16 partitions.
func Fill(t *testing.T, all []*Peer) {
	t.Helper()
	for p := range 16 {
		Add(t, all, p, "kept")
	}
}

// CheckKept checks the counters that Fill increments.
func CheckKept(t *testing.T, all []*Peer, want int) {
	t.Helper()
	for p := range 16 {
		if got := Read(t, all, p, "kept"); got != want {
			t.Errorf("partition %d: %d where %d was acknowledged", p, got, want)
		}
	}
}

// RestartAll starts closed nodes again at their ports.
func RestartAll(t *testing.T, all []*Peer) {
	t.Helper()
	for i, n := range all {
		o := n.Opts
		o.Join = nil
		_, port, _ := net.SplitHostPort(n.Addr())
		o.BusPort, _ = strconv.Atoi(port)
		all[i] = Start(t, o)
	}
}

// DescribeStatus formats a status for the output of a failed test.
func DescribeStatus(st *cluster.Status) string {
	var b strings.Builder
	fmt.Fprintf(&b, "asked %s: %s %v\nmetadata: %+v\n", st.Asked, st.State, st.Problems, st.Meta)
	for _, n := range st.Nodes {
		fmt.Fprintf(&b, "%s %s, answers %t %s\n", n.ID, n.State, n.Answers, n.Why)
	}
	for _, p := range st.Partitions {
		fmt.Fprintf(&b, "partition %d, leader %q:", p.ID, p.Leader)
		for _, r := range p.Replicas {
			fmt.Fprintf(&b, " %s (%s, dead %t)", r.Node, r.Role, r.Dead)
		}
		b.WriteByte('\n')
	}
	return b.String()
}
