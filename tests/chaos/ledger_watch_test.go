package chaos

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// guarded checks an EXEC whose watched keys no other client uses. write is the outcome of the client's own write
// between WATCH and EXEC.
func (l *ledger) guarded(keys []string, write outcome, aborted bool) {
	switch {
	case aborted && write == nothing:
		l.fault("%v: EXEC reported a conflict, but no watched key was written", keys)
	case !aborted && write == done:
		l.fault("%v: EXEC ran although a watched key was written", keys)
	}
}

// watcher runs transactions on new keys, and keeps their guards long enough to meet faults. The conflicting write
// leaves its key absent, so that only a tracked guard can detect it.
func (w *world) watcher(id int, stop chan struct{}) {
	rnd := rand.New(rand.NewPCG(w.seed, uint64(id)+900))
	pause := func() { time.Sleep(time.Duration(1+rnd.IntN(150)) * time.Millisecond) }
	for seq := 0; ; seq++ {
		select {
		case <-stop:
			return
		case <-time.After(10 * time.Millisecond):
		}
		w.mu.Lock()
		v := &visit{w: w, rnd: rnd, node: rnd.IntN(len(w.nodes))}
		w.mu.Unlock()
		keys := []string{fmt.Sprintf("watched:%d:%d", id, seq), fmt.Sprintf("also:%d:%d", id, seq)}[:1+rnd.IntN(2)]
		if v.watch(0, keys) != done {
			continue
		}
		pause()
		write, last := nothing, keys[len(keys)-1]
		if rnd.IntN(3) == 0 {
			_, write = w.do(v.node, rnd.Uint64(), "SET", last, "other")
			w.do(v.node, rnd.Uint64(), "DEL", last)
		}
		pause()
		if replies, o := v.act(0, [][]string{{"SET", keys[0], "own"}, {"SET", last, "own"}}, true); o == done {
			w.books.guarded(keys, write, len(replies) == 0)
		}
	}
}

// errGuardLost distinguishes the null reply to a guard that cannot be decided from a conflict.
const errGuardLost = protocol.Error("TRYAGAIN a guard was lost")
