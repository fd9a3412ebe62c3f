package script

import (
	"strings"

	"github.com/cachedserver/cached/server/script/lua"
)

// output collects the result of an encoder. A long result is measured first and then encoded again,
// so it is allocated once, and not at all if it exceeds the script's memory limit.
type output struct {
	b        []byte // the encoder appends here
	size     int    // bytes that the first pass has discarded
	limit    int64  // memory limit of the script
	measured bool   // this is the second pass
	text     strings.Builder
}

// outputChunk is the size from which a result is long.
const outputChunk = 256 << 10

// flush empties b once it holds a chunk.
func (o *output) flush(l *lua.State) {
	if len(o.b) >= outputChunk {
		o.drain(l)
	}
}

func (o *output) drain(l *lua.State) {
	if o.measured {
		o.text.Write(o.b)
	} else {
		o.size += len(o.b)
		if int64(o.size) > o.limit {
			l.Make(o.size) // ends the script
		}
		l.Pay(len(o.b) / 16)
	}
	o.b = o.b[:0]
}

// build returns the bytes that encode writes. It may call encode twice.
func (o *output) build(l *lua.State, limit int64, encode func()) lua.Value {
	o.limit = limit
	if encode(); o.size == 0 {
		l.Make(len(o.b))
		return lua.String(string(o.b))
	}
	o.drain(l)
	l.Make(o.size)
	o.measured = true
	o.text.Grow(o.size)
	encode()
	o.drain(l)
	return lua.String(o.text.String())
}
