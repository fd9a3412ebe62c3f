package chaos

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// deadHolderStall is how long a follower that fails with a read lease may delay writes.
const deadHolderStall = 200 * time.Millisecond

var holderFaults = map[string]func(w *world, node int){
	"crash": (*world).crash,
	"hang":  func(w *world, node int) { w.net.Pause(name(node)) },
	"deaf": func(w *world, node int) { // it keeps asking for leases
		for _, other := range w.running() {
			w.net.Cut(name(other), name(node))
		}
	},
}

// slowWrites injects a fault into the node that comes offset places after the leader of the only partition.
// It returns the latencies above 50 ms that a client of the next node sees during the following 3 s.
func slowWrites(t *testing.T, leases bool, offset int, fault func(*world, int)) (slow []time.Duration) {
	inCalm(t, 1, time.Minute, func(w *world) {
		time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(12 * time.Second))) // all runs have the same phase
		nodes := w.running()
		w.leaderFirst(nodes)
		leader := nodes[0]
		victim, entry := (leader+offset)%3, (leader+offset+1)%3
		r := w.newReadMostly()
		defer w.startClients(3, func(id int, stop chan struct{}) {
			for leases && sleepUnlessStopped(demandEvery, stop) {
				r.pipeline(id-1, demand)
			}
		})()
		write := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
				began := time.Now()
				if reply, o := w.do(entry, 1, "SET", "key", "value"); o != done {
					w.t.Fatalf("a write failed: %s", reply.Str)
				}
				if took := time.Since(began); took > 50*time.Millisecond {
					slow = append(slow, took)
				}
			}
		}
		write(time.Second)
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second + 20*time.Millisecond)))
		for _, i := range nodes[1:] {
			if held := w.node(i).log.ReadLeases() > 0; held != leases {
				w.t.Fatalf("%s holds a read lease: %t, want %t; the partition is %+v", name(i), held, leases, w.node(i).node.Topology().Partitions[0])
			}
		}
		fault(w, victim)
		write(3 * time.Second)
		w.net.HealAll()
	}, func(w *world) { w.parts = 1 })
	return slow
}

func TestFailedLeaseHolderStallsWritesOnce(t *testing.T) {
	for kind, fault := range holderFaults {
		for offset := 1; offset <= 2; offset++ { // the quorum follower, and the other one
			t.Run(fmt.Sprint(kind, "/", offset), func(t *testing.T) {
				slow := slowWrites(t, true, offset, fault)
				if t.Log(slow); len(slow) != 1 || slow[0] > deadHolderStall {
					t.Errorf("the slow writes took %v, want one of at most %s", slow, deadHolderStall)
				}
			})
		}
	}
}

func TestReadLeasesDoNotDelayFailover(t *testing.T) {
	const jitter = 20 * time.Millisecond // of message delays and retries
	for _, kind := range []string{"crash", "hang"} {
		t.Run(kind, func(t *testing.T) {
			without, with := slowWrites(t, false, 0, holderFaults[kind]), slowWrites(t, true, 0, holderFaults[kind])
			t.Log(without, with)
			if len(without) == 0 || len(with) != len(without) || slices.Max(with) > slices.Max(without)+jitter {
				t.Errorf("the slow writes took %v with read leases, and %v without", with, without)
			}
		})
	}
}
