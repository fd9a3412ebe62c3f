package command

import (
	"strconv"

	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// StreamState is what a stream holds for a blocking XREAD or XREADGROUP. Nodes exchange these numbers.
type StreamState int

const (
	StreamIdle    StreamState = iota // the command would neither return nor change anything
	StreamReady                      // the command would return entries
	StreamMustRun                    // the command would fail, or must create its consumer or claim entries
	StreamStale                      // the command would only refresh its consumer
)

// consumerRefresh is how old, in ms, a consumer's seen time may be before an empty XREADGROUP of several
// streams updates it. In a cluster, each update is a log entry. Applications delete consumers that look idle,
// so the value must stay well below any plausible idle threshold.
const consumerRefresh = 1000

// PollStreams is a handler that replies with the StreamState of each key, and changes nothing. Its arguments are:
//
//	mode group consumer key id [key id ...]
//
// The mode is "read" for XREAD, and "group" or the value of the CLAIM option for XREADGROUP.
func PollStreams(c *Call) {
	r := streamRead{c: c, group: string(c.Args[1]) != "read", name: c.Args[2], consumer: c.Args[3], count: 1}
	r.minIdle, r.claims = ParseInt(c.Args[1])
	pairs := c.Args[4:]
	c.Out.Array(len(pairs) / 2)
	for ; len(pairs) >= 2; pairs = pairs[2:] {
		c.Out.Int(int64(r.state(pairs[0], pairs[1])))
	}
}

// StreamWait is what a blocking XREAD or XREADGROUP waits for if its streams have no new entries.
type StreamWait struct {
	Keys, IDs [][]byte
	Group     []byte
	Count     int      // the value of the COUNT option; 0 without it
	Till      int64    // as in Wait
	MinIdle   int64    // the value of the CLAIM option; -1 without it
	Poll      [][]byte // the arguments of PollStreams
}

// StreamWaitOf parses an XREAD or XREADGROUP call without looking at its keys. It returns false if the call
// is invalid or never blocks, and may then have written an error to c.Out.
func StreamWaitOf(c *Call) (w StreamWait, waits bool) {
	r := streamRead{c: c, group: c.Cmd.Is(Write)}
	if !r.options() || !r.block {
		return w, false
	}
	w = StreamWait{Keys: r.keys, IDs: c.Args[r.first:], Group: r.name, Count: int(r.count), Till: r.till, MinIdle: -1}
	mode := "read"
	if r.claims {
		w.MinIdle = r.minIdle
		mode = strconv.FormatInt(r.minIdle, 10)
	} else if r.group {
		mode = "group"
	}
	w.Poll = append(make([][]byte, 0, 3+2*len(w.Keys)), []byte(mode), r.name, r.consumer)
	for i, id := range w.IDs {
		after, _, isID := parseStreamID(id, 0, false)
		if r.group && string(id) != ">" && (!isID || after != value.MaxStreamID) || !r.group && string(id) != "+" && !isID {
			return w, false
		}
		w.Poll = append(w.Poll, w.Keys[i], id)
	}
	return w, true
}

// state returns the state of one stream, which is read after id.
func (r *streamRead) state(key, id []byte) StreamState {
	v, found := r.c.DB.Peek(key)
	switch {
	case !found && !r.group:
		return StreamIdle
	case !found || v.Kind() != store.Stream:
		return StreamMustRun
	}
	s := r.c.openStream(r.c.DB.ItemOf(v), true)
	if r.group {
		return r.groupState(s)
	}
	if after, _, ok := parseStreamID(id, 0, false); s.Len() > 0 && (!ok || s.Top().Compare(after) > 0) { // !ok is for "+"
		return StreamReady
	}
	return StreamIdle
}

// groupState returns the state of a stream for a consumer that asks for new entries.
func (r *streamRead) groupState(s *value.Stream) StreamState {
	g, found := s.Group(r.name)
	if !found || r.claims && len(r.claimable(g)) > 0 {
		return StreamMustRun
	}
	if s.Len() > 0 && s.Top().Compare(g.Last) > 0 {
		return StreamReady
	}
	switch who, found := g.Consumer(r.consumer); {
	case !found:
		return StreamMustRun
	case r.c.Now-who.Seen >= consumerRefresh:
		return StreamStale
	}
	return StreamIdle
}

// RefreshConsumer returns a write that updates the seen time of a consumer, and changes nothing else.
func RefreshConsumer(key, group, consumer []byte) [][]byte {
	return seenConsumer(key, group, consumer, false)
}

// waitsUnlogged reports whether an XREADGROUP of several streams in one partition can block without a change.
func (r *streamRead) waitsUnlogged() bool {
	if !r.group || !r.block || r.c.NoWait || len(r.keys) < 2 || r.c.DB.Partition() < 0 {
		return false
	}
	for i, key := range r.keys {
		if !r.fresh[i] || r.state(key, nil) != StreamIdle {
			return false
		}
	}
	return true
}
