package chaos

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
)

// Limits on unavailability when one node is lost, whatever way it is: it crashed, it hangs, or
// it is cut off. They hold in virtual time, for clients of the other nodes.
const (
	longestGap   = 2500 * time.Millisecond // between two writes of a client that succeed
	longestReply = 3 * time.Second
)

// beat is a client of one node that writes to one partition, one SET after the other.
type beat struct {
	node, p     int
	gap, answer time.Duration // the longest
	failed      bool          // a write ended with an error
}

// lose has node i lost, in the middle of writes that others have sent it, and checks the limits on
// unavailability for so long.
func (w *world) lose(i int, lasts time.Duration, lost func()) {
	led, isSecondFault := w.ledBy(i), w.majorityNeeds(i)
	stop := make(chan struct{})
	var all sync.WaitGroup
	var beats []*beat
	for _, p := range led {
		for _, j := range w.running() {
			if j == i {
				continue
			}
			b := &beat{node: j, p: p}
			beats = append(beats, b)
			all.Go(func() { b.run(w, stop) })
			all.Go(func() { w.burst(j, p) })
		}
	}
	time.Sleep(time.Duration(w.rnd.IntN(3000)) * time.Microsecond)
	lost()
	time.Sleep(lasts)
	close(stop)
	all.Wait()
	if w.lossy {
		return // a lost message is waited for as long as a connection would bring it again
	}
	limit := longestGap
	if w.replicas == 2 {
		limit = takeoverLimit
	}
	for _, b := range beats {
		// A partition that has prepared a transaction refuses writes until the transaction's home has a majority again.
		mayBeLocked := isSecondFault && b.failed
		if b.gap > limit && !mayBeLocked || b.answer > longestReply {
			w.t.Errorf("%s was lost: a client of %s wrote nothing to partition %d for %s, and waited %s for a reply",
				name(i), name(b.node), b.p, b.gap, b.answer)
		}
	}
	if os.Getenv("CHAOS_GAPS") != "" && len(beats) > 0 {
		worst := slices.MaxFunc(beats, func(a, b *beat) int { return int(a.gap - b.gap) })
		late := slices.MaxFunc(beats, func(a, b *beat) int { return int(a.answer - b.answer) })
		w.t.Logf("gap %s, reply %s", worst.gap, late.answer)
	}
}

// ledBy lists the partitions that node i leads and of which a majority is elsewhere.
func (w *world) ledBy(i int) (list []int) {
	for p, part := range w.node(i).node.Topology().Partitions {
		voters := 0
		for _, r := range part.Replicas {
			if r.Role == meta.Voter && r.Node != name(i) {
				voters++
			}
		}
		if part.Leader == name(i) && voters == 2 && len(part.Replicas) == 3 {
			list = append(list, p)
		}
	}
	return list
}

// majorityNeeds reports whether some partition has not recovered from an earlier fault, and has no majority without node i.
func (w *world) majorityNeeds(i int) bool {
	return w.replicas != 2 && slices.ContainsFunc(w.node(i).node.Topology().Partitions, func(part cluster.Partition) bool {
		voters := slices.DeleteFunc(slices.Clone(part.Replicas), func(r cluster.Replica) bool { return r.Role != meta.Voter })
		return len(voters) < 3 && slices.ContainsFunc(voters, func(r cluster.Replica) bool { return r.Node == name(i) })
	})
}

// burst sends writes together, of which some are on their way when the leader is lost.
func (w *world) burst(i, p int) {
	var all sync.WaitGroup
	key := keyIn(p)
	for n := range 4 {
		all.Go(func() {
			element := fmt.Sprint("burst.", i, ".", p, ".", n, ".", w.notes.now())
			r, o := w.do(i, 1, "RPUSH", key, element)
			w.books.note(key, element, o, r)
		})
	}
	all.Wait()
}

func (b *beat) run(w *world, stop chan struct{}) {
	key, last := beatKey(b.p), w.notes.now()
	rnd := rand.New(rand.NewPCG(w.seed, uint64(b.node*100+b.p)))
	for n := 0; ; n++ {
		begun := w.notes.now()
		_, o := w.do(b.node, rnd.Uint64(), "SET", key, fmt.Sprint(n))
		now := w.notes.now()
		b.answer = max(b.answer, now-begun)
		if o == done {
			b.gap, last = max(b.gap, now-last), now
		} else {
			b.failed = true
		}
		select {
		case <-stop:
			b.gap = max(b.gap, now-last)
			return
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// beatKey is a key of partition p that nothing else uses.
func beatKey(p int) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("beat:", i); int(protocol.Slot([]byte(key)))*shares/cluster.Slots == p {
			return key
		}
	}
}
