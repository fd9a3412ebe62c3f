package script

import (
	"strings"

	"github.com/cachedserver/cached/server/script/lua"
)

// output collects the result of an encoder. A long result is kept in chunks, because a buffer that
// grows by appending leaves several times its size as garbage.
type output struct {
	b      []byte // the encoder appends here
	chunks []string
}

// outputChunk is the size from which bytes move into a chunk.
const outputChunk = 32 << 10

// flush charges the script for the bytes in b once they fill a chunk.
func (o *output) flush(l *lua.State) {
	if len(o.b) >= outputChunk {
		l.Make(len(o.b))
		l.Pay(len(o.b) / 16)
		o.chunks, o.b = append(o.chunks, string(o.b)), o.b[:0]
	}
}

// result returns everything that was written.
func (o *output) result(l *lua.State) lua.Value {
	l.Make(len(o.b))
	if o.chunks == nil {
		return lua.String(string(o.b))
	}
	return lua.String(strings.Join(append(o.chunks, string(o.b)), ""))
}
