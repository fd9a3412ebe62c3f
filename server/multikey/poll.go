package multikey

import (
	"bytes"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

// Found is the result of polling the keys of a blocking call. The zero value means that the call would find nothing.
type Found struct {
	Ready   []int // indexes into Wait.Signals of the keys that have data
	MustRun bool  // the call has another reason to run, such as a key of the wrong type

	Refresh [][][]byte // single-key writes that have the whole effect of an XREADGROUP that finds nothing
}

// Streams reports whether the call waits for streams.
func (w *Wait) Streams() bool { return w.kind == store.Stream }

// Interpret evaluates the reply to w.Poll.
func (w *Wait) Interpret(reply []byte) (f Found, err error) {
	err = eachValue(reply, func(i int, v []byte) {
		ready, empty := string(v) == w.kind.String(), string(v) == store.None.String()
		if w.Streams() {
			n, _ := protocol.ParseInt(v)
			if command.StreamState(n) == command.StreamStale {
				group, consumer, key := w.Poll[2], w.Poll[3], w.Poll[4+2*i]
				f.Refresh = append(f.Refresh, command.RefreshConsumer(key, group, consumer))
				return
			}
			ready, empty = command.StreamState(n) == command.StreamReady, command.StreamState(n) == command.StreamIdle
		}
		if ready {
			f.Ready = append(f.Ready, i)
		} else if !empty {
			f.MustRun = true
		}
	})
	return f, err
}

// eachValue visits the integers and strings in RESP2 replies, up to the first error. It allocates nothing, and
// relies on the strings being type names or stream IDs.
func eachValue(replies []byte, visit func(i int, v []byte)) error {
	i := 0
	for line := range bytes.Lines(replies) {
		switch line = bytes.TrimRight(line, "\r\n"); protocol.Kind(line[0]) {
		case protocol.ErrorKind:
			return protocol.Error(line[1:])
		case protocol.ArrayKind, protocol.BulkKind:
		default:
			visit(i, bytes.TrimPrefix(line, []byte(":")))
			i++
		}
	}
	return nil
}
