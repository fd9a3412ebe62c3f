package chaos

import (
	"fmt"
	"slices"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// Workers that combine keys of any slots, through the port for any key.

// spendScript names no keys.
const spendScript = `if tonumber(redis.call('get', ARGV[1]) or 0) < ARGV[3] - 9 then return 0 end
redis.call('decrby', ARGV[1], ARGV[3]) redis.call('incrby', ARGV[2], ARGV[3]) return 1`

// combine works until stop is closed.
func (w *worker) combine(d *diary, stop chan struct{}) {
	w.slots = false
	defer w.drop()
	for ; ; w.seq++ {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(w.rnd.IntN(40_000)) * time.Microsecond):
		}
		if w.connect() && !d.play(w, w.id, w.rnd, w.seq) {
			return
		}
	}
}

// in has the connection use a database.
func (w *worker) in(db int) bool {
	if w.conn == nil && !w.connect() {
		return false
	}
	if w.db != db {
		if _, o := w.here("SELECT", fmt.Sprint(db)); o != done {
			w.drop()
			return false
		}
		w.db = db
	}
	return true
}

func (w *worker) watch(db int, keys []string) outcome {
	if len(keys) == 0 {
		_, o := w.here("UNWATCH")
		return o
	}
	if !w.in(db) {
		return nothing
	}
	_, o := w.here(append([]string{"WATCH"}, keys...)...)
	if o != done {
		w.here("UNWATCH") // otherwise the next EXEC aborts
	}
	return o
}

func (w *worker) act(db int, calls [][]string, exec bool) ([]protocol.Reply, outcome) {
	if !w.in(db) {
		return nil, nothing
	}
	if !exec {
		words := calls[0]
		if words[0] == "SPEND" {
			words = append([]string{"EVAL", spendScript, "0"}, words[1:]...)
		}
		r, o := w.here(words...)
		return []protocol.Reply{r}, o
	}
	r, o := w.pipeline(slices.Concat([][]string{{"MULTI"}}, calls, [][]string{{"EXEC"}}))
	return r[len(r)-1].Elems, o[len(o)-1]
}
