package chaos

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
)

// TestScriptsInFlightTogether has clients raise and read the counters of one partition without a pause, so
// that a fault meets runs that lie on top of each other, some of them committed.
func TestScriptsInFlightTogether(t *testing.T) {
	first, seeds := played(2)
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			dir := shm(t)
			synctest.Test(t, func(t *testing.T) {
				w := newWorldOf(t, uint64(seed), dir, 0, 5)
				w.chooseLeaderMode()
				w.parts, w.databases, w.brief = 1, databases, true
				w.chooseMemoryMode()
				defer w.end()
				w.start()
				counters := make([]counter, 8)
				w.storm(1, 6, func(id int, stop chan struct{}) { w.countUp(counters, id, stop) })
				var totals []int64
				for i := range counters {
					totals = append(totals, counters[i].judge(w, counterKey(i)))
				}
				w.compareReplicas()
				w.conclude(totals)
			})
		})
	}
}

func counterKey(i int) string { return fmt.Sprint("counter", i) }

// counter is what clients have seen of one.
type counter struct {
	mu      sync.Mutex
	highest int64          // of all replies
	raised  map[int64]bool // the replies of INCR
	inDoubt int            // INCRs
}

// countUp is a client. Most of its calls are scripts; few are plain writes, which end a series of runs.
func (w *world) countUp(counters []counter, id int, stop chan struct{}) {
	rnd := rand.New(rand.NewPCG(w.seed, uint64(id)+300))
	for seq := 0; ; seq++ {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(rnd.IntN(4_000)) * time.Microsecond):
		}
		w.mu.Lock()
		node := rnd.IntN(len(w.nodes))
		w.mu.Unlock()
		if w.maybePipeline(node, rnd, id, seq) {
			continue
		}
		i, kind := rnd.IntN(len(counters)), rnd.IntN(40)
		c, words := &counters[i], []string{"INCR", counterKey(i)}
		if kind%4 == 1 { // a read, or a script that only reads
			words[0] = "GET"
		}
		c.mu.Lock()
		least := c.highest
		c.mu.Unlock()
		r, o := w.at(node, func(n *simulated, out *protocol.Writer) {
			if kind == 0 || kind%8 == 1 {
				n.call(out, 0, 0, words)
				return
			}
			n.transact(&engine.Batch{Out: out}, &transaction{calls: [][][]byte{toArgs(words)}})
		})
		if len(r.Elems) == 1 {
			r = r.Elems[0]
		}
		w.notes.mu.Lock()
		w.notes.counts[o]++
		w.notes.mu.Unlock()
		if err := c.note(words[0] == "INCR", least, r, o); err != nil {
			w.t.Errorf("%v at node %d, after %s: %v", words, node, w.notes.now(), err)
			return
		}
	}
}

// note checks a reply. least is the highest that anybody had when the call began.
func (c *counter) note(raises bool, least int64, r protocol.Reply, o outcome) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case o == wrong:
		return fmt.Errorf("the reply is %s", r.Str)
	case o == unknown && raises:
		c.inDoubt++
		return nil
	case o != done:
		return nil
	}
	value := number64(string(r.Str))
	if raises {
		if value, least = r.Int, least+1; c.raised[value] {
			return fmt.Errorf("it was raised to %d twice", value)
		}
		if c.raised == nil {
			c.raised = map[int64]bool{}
		}
		c.raised[value] = true
	}
	if value < least {
		return fmt.Errorf("it is %d, want %d at least", value, least)
	}
	c.highest = max(c.highest, value)
	return nil
}

// judge reads the counter at the end: nothing is lost, and nothing counts twice.
func (c *counter) judge(w *world, key string) int64 {
	r, _ := w.finally("GET", key)
	total := number64(string(r.Str))
	if total < c.highest || total > int64(len(c.raised)+c.inDoubt) {
		w.t.Errorf("%s is %d; it was seen at %d, raised %d times, and perhaps %d more", key, total, c.highest, len(c.raised), c.inDoubt)
	}
	return total
}
