package chaos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

// fill writes the initial data, which is incompressible.
func (f *fleet) fill(node int) {
	value, random := make([]byte, 16_000), rand.NewChaCha8([32]byte{})
	for i := range f.dataBytes() / len(value) {
		_, _ = random.Read(value) // it cannot fail
		f.await("the initial write succeeds", time.Minute, func() bool { return f.set(node, fmt.Sprint("data:", i), string(value)) })
		time.Sleep(10 * time.Millisecond) // followers keep up
	}
}

func (f *fleet) set(node int, key, value string) (acknowledged bool) {
	_, o := f.do(node, 1, "SET", key, value)
	if o == done {
		f.written.Store(key, value)
	}
	return o == done
}

// writeKeys writes new keys through all nodes in turn.
func (f *fleet) writeKeys(_ int, stop chan struct{}) {
	for seq := 0; ; seq++ {
		select {
		case <-stop:
			return
		case <-time.After(time.Second):
		}
		if all := f.running(); len(all) > 0 {
			f.set(all[seq%len(all)], fmt.Sprint("traffic:", seq), fmt.Sprint(seq))
		}
	}
}

// checkKeys reads every acknowledged key.
func (f *fleet) checkKeys() {
	node, lost := f.running()[0], 0
	for key, want := range f.written.Range {
		f.await("a key is readable", time.Minute, func() bool {
			r, o := f.do(node, 1, "GET", key.(string))
			if o == done && string(r.Str) != want {
				lost++
			}
			return o == done
		})
	}
	if evicted := f.removals().evicted; lost > 0 || evicted > 0 {
		f.t.Fatalf("%d keys were lost, and the nodes count %d evictions\n%s", lost, evicted, f.describe())
	}
}

// checkTolerances cuts off as many nodes as status claims to tolerate, and then each zone that it claims to survive.
// It calls prepare before it reads each claim, because the previous failure can start resyncs.
func (f *fleet) checkTolerances(prepare func()) {
	prepare()
	if claimed := f.status().Tolerance.Failures; claimed > 0 {
		nodes, s := others(f.shuffled()), f.node(f.running()[0]).node.Meta()
		f.checkSurvives(slices.DeleteFunc(nodes, func(id cluster.NodeID) bool { return s.Carries(id) == 0 })[:claimed])
	}
	for z := range f.status().Zones {
		prepare()
		if now := f.status().Zones; z < len(now) && now[z].Survives {
			f.checkSurvives(now[z].Nodes)
		} else if z < len(now) {
			f.logf("the loss of zone %q is not tolerated: %s", now[z].Zone, now[z].Why)
		}
	}
}

func (f *fleet) checkSurvives(lost []cluster.NodeID) {
	f.logf("cut off %v", lost)
	rest := slices.DeleteFunc(f.running(), func(i int) bool { return slices.Contains(lost, name(i)) })
	f.net.Partition(lost, others(rest))
	f.checkAvailable(rest[0])
	f.net.HealAll()
	time.Sleep(5 * time.Second)
}

// checkAvailable requires that a node can write to every partition and to the metadata.
func (f *fleet) checkAvailable(node int) {
	const failoverTimeout = 30 * time.Second
	for p := range f.parts {
		f.await(fmt.Sprintf("partition %d accepts writes", p), failoverTimeout, func() bool { return f.set(node, keyIn(p), "probe") })
	}
	f.await("the metadata accepts writes", failoverTimeout, func() bool {
		return f.commits(node, meta.Command{Kind: meta.SetReplicas, Generation: uint64(f.replicas)})
	})
}

func (f *fleet) commits(node int, cmd meta.Command) bool {
	result := make(chan error, 1)
	f.node(node).node.ProposeMeta(cmd, func(err error) { result <- err })
	return <-result == nil
}

// settleTimeout allows for dead-after, and for copying every replica.
func (f *fleet) settleTimeout() time.Duration { return 6*time.Minute + 4*f.copyTime }

// settle waits until all nodes are ready and no replica moves.
func (f *fleet) settle() {
	f.await("the cluster settles", f.settleTimeout(), func() bool {
		s := f.node(f.running()[0]).node.Meta()
		time.Sleep(3 * time.Second)
		return s == f.node(f.running()[0]).node.Meta() && f.unready() == ""
	})
}

func (f *fleet) await(what string, timeout time.Duration, holds func() bool) {
	for end := time.Now().Add(timeout); !holds(); time.Sleep(time.Second) {
		if time.Now().After(end) {
			f.t.Fatalf("%s: timed out waiting until %s\n%s", f.notes.now(), what, f.describe())
		}
	}
}

func (f *fleet) status() *cluster.Status { return f.statusOn(f.running()[0]) }

func (f *fleet) statusOn(i int) *cluster.Status { return f.node(i).node.Status(f.t.Context()) }

func (f *fleet) describe() string {
	s := f.status()
	text := fmt.Sprintf("unready: %s\nproblems: %+v\nnotes: %q\nmoves: %+v\nmetadata: %+v", f.unready(), s.Problems, s.Notes, s.Moves, s.Meta)
	for _, i := range f.running() {
		n := f.node(i)
		text += fmt.Sprintf("\n%s in zone %q: %d replicas, %d of %d MiB", name(i), f.hosts[i].zone,
			n.node.Meta().Carries(name(i)), n.ks.Memory().Used>>20, n.ks.MaxMemory()>>20)
	}
	return text
}
