package placement

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/cachedserver/cached/cluster/meta"
)

// TestPlannerKeepsTheInvariants throws events at a model cluster: nodes die,
// come back empty, join, are drained and given up; reports get lost, steps are
// dropped or come late. No acknowledged write is ever lost by a majority that was
// there, and when the events stop all partitions get where they belong.
func TestPlannerKeepsTheInvariants(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := rapid.IntRange(1, 5).Draw(t, "nodes")
		w := newWorld(t, nodes, 4, rapid.SampledFrom([]int{0, 1, 4}).Draw(t, "cache partitions"), rapid.IntRange(1, 3).Draw(t, "replicas"))
		var late []Step
		for range rapid.IntRange(10, 120).Draw(t, "turns") {
			w.event()
			w.now += time.Duration(rapid.IntRange(0, 20).Draw(t, "seconds")) * time.Second
			w.run()
			seen := w.observe(time.Minute, func() bool { return rapid.IntRange(0, 9).Draw(t, "fresh") > 0 })
			steps := Plan(w.state, seen)
			for i, s := range append(late, steps...) {
				if rapid.IntRange(0, 4).Draw(t, "done") > 0 {
					w.late = i < len(late)
					w.execute(s)
					w.run()
				}
			}
			late = nil
			if rapid.Bool().Draw(t, "late") {
				late = steps
			}
		}
		w.late = false
		w.converge()
	})
}

func (w *world) event() {
	ids := slices.Sorted(maps.Keys(w.nodes))
	n := w.nodes[rapid.SampledFrom(ids).Draw(w.t, "node")]
	member := w.state.Nodes[n.id] != nil
	switch rapid.SampledFrom([]string{"", "", "", "kill", "restart", "restart", "return", "join", "drain", "undrain", "giveup", "clock"}).Draw(w.t, "event") {
	case "kill":
		if n.up {
			n.up, n.changed = false, w.now
		}
	case "return": // was cut off, not dead
		if !n.up {
			n.up, n.changed = true, w.now
		}
	case "restart":
		w.join(n.id)
	case "join":
		if len(w.nodes) < 8 {
			w.join("")
		}
	case "drain":
		if member {
			w.commit(meta.Command{Kind: meta.Drain, ID: n.id}) //nolint:errcheck // may be given up
		}
	case "undrain":
		if member {
			w.commit(meta.Command{Kind: meta.Undrain, ID: n.id}) //nolint:errcheck // the same
		}
	case "giveup":
		if member && !n.up {
			w.commit(meta.Command{Kind: meta.GiveUp, ID: n.id}) //nolint:errcheck // the same
		}
	case "clock":
		n.clock = !n.clock
	}
}

// converge lets all live nodes be, has the dead come back, and waits.
func (w *world) converge() {
	for id, n := range w.nodes {
		if !n.up {
			w.join(id)
		}
		n.clock = true
		w.commit(meta.Command{Kind: meta.Undrain, ID: id}) //nolint:errcheck // gone ones
	}
	for id, n := range w.nodes { // cut off from the table by GiveUp: they come back as new ones
		if w.state.Nodes[id] == nil || w.state.Nodes[id].State == meta.Removed {
			w.join(id)
		}
		_ = n
	}
	var steps []Step
	for range 400 {
		w.now += time.Second
		w.run()
		seen := w.observe(time.Minute, func() bool { return true })
		steps = Plan(w.state, seen)
		if len(steps) == 0 && w.settled() == "" {
			return
		}
		for _, s := range steps {
			w.execute(s)
		}
	}
	w.t.Fatalf("does not converge: %s; next %+v", w.settled(), steps)
}

func (w *world) settled() string {
	led := map[NodeID]int{}
	for p, part := range w.state.Partitions {
		g := w.group[p]
		if g.leader == nil || !part.Resting() || len(part.Replicas) != min(w.state.ReplicasOf(part), len(w.state.Nodes)) || len(g.servers) != len(part.Replicas) {
			return fmt.Sprintf("partition %d: %+v, group %+v", p, part.Replicas, g)
		}
		led[g.leader.node]++
	}
	return ""
}

func FuzzDecode(f *testing.F) {
	c := meta.Command{Kind: meta.Join, Node: &meta.Node{ID: "a", Incarnation: 1, Lineage: 1}}
	f.Add(c.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := meta.Decode(b)
		if err != nil {
			return
		}
		s, _ := meta.Apply(meta.New(), c)
		meta.Apply(s, c) //nolint:errcheck // only panics matter
		if s, err := meta.Read(bytes.NewReader(b[1:])); err == nil {
			meta.Apply(s, c)         //nolint:errcheck // the same
			Plan(s, &Observations{}) // the same
		}
	})
}
