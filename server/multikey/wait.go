package multikey

import (
	"slices"
	"strconv"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// A call that blocks on keys of several partitions waits in none of them: each could give it
// something, and it must take one thing. Instead a signal waits for each key, a call that takes
// nothing and ends when the key may have something. Then the call is run once more.

// Wait is what a blocking call waits for that has found nothing.
type Wait struct {
	Till    int64      // ms since the epoch; 0: for ever
	Signals [][][]byte // calls with one key each
}

// WaitOf tells what a call waits for that has found nothing; false: it does not wait.
func (r *Runner) WaitOf(c *command.Call) (w Wait, waits bool) {
	refs, err := c.Cmd.KeyRefs(c.Args, nil)
	if err != nil || !c.Cmd.Is(command.Blocking) {
		return w, false
	}
	r.with(c, func() {
		x := call{Runner: r, Call: c, refs: refs}
		group := ""
		if ofStreams(c.Cmd) && c.Cmd.Is(command.Write) {
			group = string(x.group())
			for _, key := range x.keys() { // or it would miss them
				x.placed = append(x.placed, placed{r.db.Index(), key})
				x.make("XGROUP", "CREATE", string(key), group, "0", "MKSTREAM")
			}
		}
		own := command.Call{Cmd: c.Cmd, Args: c.Args, DB: r.db, Now: c.Now, Out: new(protocol.Writer), Settings: c.Settings}
		c.Cmd.Run(&own)
		if waits = own.Wait != nil; !waits {
			return
		}
		w.Till = own.Wait.Till
		for _, key := range own.Wait.Keys {
			w.Signals = append(w.Signals, x.signal(key, own.Wait.Kind, group))
		}
	})
	return w, waits
}

// signal is the call that waits for a key.
func (c *call) signal(key []byte, kind store.Kind, group string) [][]byte {
	if ofStreams(c.Cmd) && c.Cmd.Is(command.Read) { // it takes nothing itself
		i := slices.IndexFunc(c.refs, func(r command.KeyRef) bool { return string(c.Args[r.Pos]) == string(key) })
		id := c.Args[c.refs[len(c.refs)-1].Pos+1+i]
		return [][]byte{c.Args[0], []byte("COUNT"), []byte("1"), []byte("BLOCK"), []byte("0"), []byte("STREAMS"), key, id}
	}
	return [][]byte{[]byte(awaitName), []byte("0"), strconv.AppendInt(nil, int64(kind), 10), []byte(group), key}
}

// LastIDs replaces each "$" of a call of XREAD by the ID that is the last of its stream now, as last
// tells: the call may be run several times.
func LastIDs(c *command.Call, last func(call [][]byte) (reply []byte)) {
	if !ofStreams(c.Cmd) || !c.Cmd.Is(command.Read) {
		return
	}
	refs, _ := c.Cmd.KeyRefs(c.Args, nil)
	for i, ref := range refs {
		at := refs[len(refs)-1].Pos + 1 + i
		if string(c.Args[at]) != "$" {
			continue
		}
		if r, _, err := protocol.DecodeReply(last([][]byte{[]byte(lastIDName), c.Args[ref.Pos]})); err == nil && r.Kind == protocol.BulkKind {
			c.Args[at] = r.Str
		}
	}
}

// await ends when a key may have something for a call that waits for a kind of value, or for
// entries that a group has not been given: also when the key, or the group, has gone.
func await(c *command.Call) {
	till, ok := c.Timeout(c.Args[1])
	kind, valid := protocol.ParseInt(c.Args[2])
	if !ok || !valid {
		return
	}
	group, key := c.Args[3], c.Args[4]
	w := command.Wait{Keys: c.Args[4:], Kind: store.Kind(kind), Gone: len(group) > 0, Till: till}
	if !hasFor(c, key, group, w.Kind) && c.Block(w) {
		return
	}
	c.Out.OK()
}

func hasFor(c *command.Call, key, group []byte, kind store.Kind) bool {
	v, found := c.DB.Peek(key)
	if len(group) == 0 {
		return found && v.Kind() == kind
	}
	if !found || v.Kind() != kind {
		return true
	}
	s := value.OpenStream(c.DB.ItemOf(v), nil)
	g, there := s.Group(group)
	return !there || s.Len() > 0 && s.Top().Compare(g.Last) > 0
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
