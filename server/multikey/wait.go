package multikey

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// A call that blocks on keys of several partitions waits in none of them, because each could serve it.
// It polls the keys with reads, and then waits for a signal from any of them (package wakeup).

// MaxSignaled is the largest number of stream entries that a signal counts.
const MaxSignaled = 16

// Wait describes how a blocking call waits.
type Wait struct {
	Till    int64         // ms since the epoch; 0: for ever
	Again   time.Duration // if set, pending entries may become claimable this often without a signal
	Poll    [][]byte      // a read whose reply Interpret takes
	Signals [][][]byte    // one call per key, which takes nothing and blocks until the key has data
	Shared  bool          // the call only reads the data, so it does not compete with other calls
	Takes   int           // the largest number of elements that the call takes from one key

	kind store.Kind
}

// WaitOf returns how a call waits if its keys are empty. It returns false if the call is invalid or never waits.
// The IDs "$" of XREAD must have been replaced by LastIDs.
func (r *Runner) WaitOf(c *command.Call) (w Wait, waits bool) {
	own := command.Call{Cmd: c.Cmd, Args: c.Args, DB: r.db, Now: c.Now, Out: new(protocol.Writer), Settings: c.Settings}
	if ofStreams(c.Cmd) {
		return streamWait(&own)
	}
	if r.with(c, func() { c.Cmd.Run(&own) }); own.Wait == nil {
		return w, false
	}
	keys, kind := own.Wait.Keys, own.Wait.Kind
	poll := append([][]byte{[]byte(kindsName)}, keys...)
	return Wait{Till: own.Wait.Till, Poll: poll, Signals: signals(awaitCall(kind, nil), keys), Takes: popCount(c), kind: kind}, true
}

// popCount returns the COUNT of a valid BLMPOP or BZMPOP, whose last argument is otherwise no number. It returns 1 for
// other pops.
func popCount(c *command.Call) int {
	if n, ok := protocol.ParseInt(c.Args[len(c.Args)-1]); ok && c.Cmd.Keys[0].Counted {
		return int(min(n, math.MaxInt32))
	}
	return 1
}

// minClaimInterval, in ms, limits how often a call looks for pending entries.
const minClaimInterval = 10

func streamWait(c *command.Call) (w Wait, waits bool) {
	s, waits := command.StreamWaitOf(c)
	if !waits {
		return w, false
	}
	w = Wait{Till: s.Till, Poll: append([][]byte{[]byte(pollName)}, s.Poll...), Shared: c.Cmd.Is(command.Read), kind: store.Stream}
	w.Takes = cmp.Or(s.Count, math.MaxInt32)
	if s.MinIdle >= 0 {
		w.Again = time.Duration(min(max(s.MinIdle, minClaimInterval), math.MaxInt32)) * time.Millisecond
	}
	if w.Shared { // XREAD takes nothing, so it is its own signal
		w.Signals = signals(bytes.Fields([]byte("XREAD COUNT 1 BLOCK 0 STREAMS")), s.Keys, s.IDs)
	} else {
		w.Signals = signals(awaitCall(store.Stream, s.Group), s.Keys)
	}
	return w, true
}

// awaitCall returns a call of await without its key.
func awaitCall(kind store.Kind, group []byte) [][]byte {
	return [][]byte{[]byte(awaitName), []byte("0"), strconv.AppendInt(nil, int64(kind), 10), group}
}

// signals returns one call per row of the columns: head, followed by that row.
func signals(head [][]byte, columns ...[][]byte) [][][]byte {
	calls := make([][][]byte, len(columns[0]))
	words := make([][]byte, 0, len(calls)*(len(head)+len(columns)))
	for i := range calls {
		words = append(words[len(words):], head...)
		for _, column := range columns {
			words = append(words, column[i])
		}
		calls[i] = slices.Clip(words)
	}
	return calls
}

// LastIDs replaces each "$" of an XREAD call with the last ID of its stream, because the call may run
// several times. read returns the concatenated replies to some calls.
func LastIDs(c *command.Call, read func(calls [][][]byte) []byte) error {
	if !ofStreams(c.Cmd) || !c.Cmd.Is(command.Read) {
		return nil
	}
	refs, _ := c.Cmd.KeyRefs(c.Args, nil)
	var calls [][][]byte
	var positions []int
	for i, ref := range refs {
		if at := refs[len(refs)-1].Pos + 1 + i; string(c.Args[at]) == "$" {
			calls, positions = append(calls, [][]byte{[]byte(lastIDName), c.Args[ref.Pos]}), append(positions, at)
		}
	}
	if calls == nil {
		return nil
	}
	return eachValue(read(calls), func(i int, id []byte) { c.Args[positions[i]] = id })
}

// await blocks until a key holds a kind of value, or entries that a group has not read, and replies with
// the number of elements. It also returns when a group or its stream is deleted.
func await(c *command.Call) {
	till, ok := c.Timeout(c.Args[1])
	kind, valid := protocol.ParseInt(c.Args[2])
	if !ok || !valid {
		return
	}
	group, key := c.Args[3], c.Args[4]
	w := command.Wait{Keys: c.Args[4:], Kind: store.Kind(kind), Gone: store.Kind(kind) == store.Stream, Till: till}
	if n := available(c, key, group, w.Kind); n > 0 || !c.Block(w) {
		c.Out.Int(int64(n))
	}
}

// available returns how many waiting calls a key can serve. A missing group fails all of them.
func available(c *command.Call, key, group []byte, kind store.Kind) (n int) {
	v, found := c.DB.Peek(key)
	found = found && v.Kind() == kind
	switch {
	case !found && kind == store.Stream:
		return MaxSignaled
	case !found:
		return 0
	case kind == store.List:
		l := value.OpenList(c.DB.ItemOf(v), nil)
		return l.Len()
	case kind == store.ZSet:
		z := value.OpenZSet(c.DB.ItemOf(v), nil)
		return z.Len()
	}
	s := value.OpenStream(c.DB.ItemOf(v), nil)
	g, found := s.Group(group)
	if !found {
		return MaxSignaled
	}
	if from, ok := g.Last.Next(); ok {
		for range s.Range(from, value.MaxStreamID) {
			if n++; n == MaxSignaled {
				break
			}
		}
	}
	return n
}

// lastID replies the ID behind which entries are new.
func lastID(c *command.Call) {
	last := value.StreamID{}
	if v, found := c.DB.Peek(c.Args[1]); found && v.Kind() == store.Stream {
		s := value.OpenStream(c.DB.ItemOf(v), nil)
		last = s.Last()
	}
	c.Out.Bulk(last.Append(nil))
}
