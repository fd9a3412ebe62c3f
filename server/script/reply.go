package script

import (
	"strconv"
	"strings"

	"github.com/cachedserver/cached/server/script/lua"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

// replyReader turns a command's reply into Lua values. What it reads is our own
// writer's, so it is well formed.
type replyReader struct {
	vm     *VM
	b      []byte
	shared bool // strings refer to b instead of copying it
}

func (r *replyReader) line() []byte {
	for i, c := range r.b {
		if c == '\r' {
			line := r.b[1:i]
			r.b = r.b[i+2:]
			return line
		}
	}
	return nil
}

func (r *replyReader) int() int64 {
	n, negative := int64(0), false
	for i, c := range r.line() {
		if i == 0 && c == '-' {
			negative = true
			continue
		}
		n = n*10 + int64(c-'0')
	}
	if negative {
		return -n
	}
	return n
}

func (r *replyReader) value(depth int) lua.Value {
	if len(r.b) == 0 {
		return lua.False
	}
	switch kind := protocol.Kind(r.b[0]); kind {
	case protocol.IntKind:
		return lua.Number(float64(r.int()))
	case protocol.BulkKind:
		return r.bulk()
	case protocol.SimpleKind:
		return lua.Of(r.field("ok", r.vm.text(r.line())))
	case protocol.ErrorKind:
		t := r.field("err", r.vm.text(r.line()))
		t.SetString("ignore_error_stats_update", lua.True)
		return lua.Of(t)
	case protocol.ArrayKind, protocol.PushKind:
		return r.array(depth)
	case protocol.NullKind:
		r.line()
		return lua.Nil
	case protocol.BoolKind:
		return lua.Bool(string(r.line()) == "t")
	case protocol.DoubleKind:
		f, _ := strconv.ParseFloat(string(r.line()), 64)
		return lua.Of(r.field("double", lua.Number(f)))
	case protocol.BigKind:
		return lua.Of(r.field("big_number", r.vm.text(r.line())))
	case protocol.VerbatimKind:
		return r.verbatim()
	case protocol.MapKind:
		return lua.Of(r.field("map", lua.Of(r.pairs(true, depth))))
	case protocol.SetKind:
		return lua.Of(r.field("set", lua.Of(r.pairs(false, depth))))
	case protocol.AttrKind: // scripts do not see them
		r.pairs(true, depth)
		return r.value(depth)
	}
	return lua.False
}

func (r *replyReader) bulk() lua.Value {
	n := r.int()
	if n < 0 {
		return lua.False
	}
	s := r.b[:n]
	if r.b = r.b[n+2:]; r.shared {
		return lua.Borrow(s)
	}
	return r.vm.text(s)
}

func (r *replyReader) array(depth int) lua.Value {
	n := int(r.int())
	if n < 0 {
		return lua.False
	}
	r.vm.L.Make(n * lua.ElementBytes)
	t := r.vm.L.NewTable(n, 0)
	for i := 1; i <= n; i++ {
		t.SetInt(i, r.value(depth+1))
	}
	return lua.Of(t)
}

// pairs are the entries of a map, or the elements of a set, each with the value
// true.
func (r *replyReader) pairs(isMap bool, depth int) *lua.Table {
	t := r.vm.L.NewTable(0, 0)
	for range r.int() {
		r.vm.L.Make(lua.EntryBytes)
		k, v := r.value(depth+1), lua.True
		if isMap {
			v = r.value(depth + 1)
		}
		if !k.IsNil() {
			t.Set(k, v)
		}
	}
	return t
}

func (r *replyReader) verbatim() lua.Value {
	s, _ := r.bulk().Str()
	t := lua.NewTable(0, 2)
	t.SetString("format", lua.String(s[:3]))
	t.SetString("string", lua.String(s[4:]))
	return lua.Of(r.field("verbatim_string", lua.Of(t)))
}

func (r *replyReader) field(name string, v lua.Value) *lua.Table {
	t := lua.NewTable(0, 1)
	t.SetString(name, v)
	return t
}

// maxReplyDepth is how deep tables may nest in what a script returns.
const maxReplyDepth = 1000

// reply writes what a script returned. A table can refer to one value many times, so a large
// result is measured first, and written only if it fits the limit.
func (vm *VM) reply(out *protocol.Writer, v lua.Value) {
	w := resultWriter{vm: vm, out: out, mark: out.Mark(), measuring: true}
	failures := out.Errors()
	w.value(v, 0)
	size, tooLarge := w.size(), w.tooLarge()
	if w.dropped == 0 && !tooLarge && w.values <= maxReplyValues {
		return
	}
	out.Truncate(w.mark)
	out.Excuse(failures)
	switch {
	case tooLarge:
		vm.run.outOfMemory = true
		out.Error(command.ErrReplyMemory(vm.run.Limits.Reply))
	case w.values > maxReplyValues:
		out.ErrorAsIs(textReplyTooLong)
	default:
		if b := vm.run.Budget; b != nil && size >= heapBytes {
			if b.Cover(command.Replies, b.Held+size, size); vm.run.unwound() {
				return
			}
		}
		out.Grow(int(size) + shortReply) // a forwarded result gets a header in place
		w = resultWriter{vm: vm, out: out}
		w.value(v, 0)
	}
}

const (
	// unmeasuredReply is the size up to which a result is written in one pass.
	unmeasuredReply = 512 << 10
	// shortReply is the size up to which a result is never refused.
	shortReply = 256
)

// size returns the bytes of the result so far.
func (w *resultWriter) size() int64 { return w.dropped + int64(w.out.Mark()-w.mark) }

func (w *resultWriter) tooLarge() bool {
	l := &w.vm.run.Limits
	return w.size() > shortReply && l.Held+w.size()-w.longest > l.Reply
}

// measure discards the output of a large result and keeps its size.
func (w *resultWriter) measure() {
	if w.measuring && w.out.Mark()-w.mark > unmeasuredReply {
		w.dropped = w.size()
		w.out.Truncate(w.mark)
		if w.tooLarge() {
			w.values = maxReplyValues // ends the traversal
		}
	}
}

// maxReplyValues bounds what a script returns: a table that holds itself twice
// would have no end.
const maxReplyValues = 1 << 22

type resultWriter struct {
	vm     *VM
	out    *protocol.Writer
	values int

	measuring bool  // this is the first pass
	mark      int   // start of the result in out
	dropped   int64 // bytes that measure discarded
	longest   int64 // length of the longest string
}

func (w *resultWriter) value(v lua.Value, depth int) {
	w.measure()
	if w.values++; w.values > maxReplyValues {
		return
	}
	w.vm.L.Pay(1)
	switch v.Kind() {
	case lua.KindString:
		s, _ := v.Str()
		w.longest = max(w.longest, int64(len(s)))
		w.out.BulkString(s)
	case lua.KindNumber:
		f, _ := v.Float()
		w.out.Int(truncate(f))
	case lua.KindBool:
		w.bool(v.True())
	case lua.KindTable:
		if depth > maxReplyDepth {
			w.out.ErrorString(code + "reached lua stack limit")
			return
		}
		w.table(v.Table(), depth)
	default:
		w.out.Null()
	}
}

// truncate is C's conversion of a double to a 64-bit integer.
func truncate(f float64) int64 {
	if f != f || f >= 1<<63 || f < -1<<63 {
		return -1 << 63
	}
	return int64(f)
}

func (w *resultWriter) bool(b bool) {
	switch {
	case w.vm.resp == 3:
		w.out.Bool(b)
	case b:
		w.out.Int(1)
	default:
		w.out.Null()
	}
}

func (w *resultWriter) table(t *lua.Table, depth int) {
	if !t.Named() {
		w.array(t, depth)
		return
	}
	if s, ok := t.GetString("err").Str(); ok {
		w.out.ErrorAsIs(oneLine(s))
		return
	}
	if s, ok := t.GetString("ok").Str(); ok {
		w.out.Simple(oneLine(s))
		return
	}
	if n, ok := t.GetString("double").Float(); ok {
		w.out.Double(n)
		return
	}
	if m := t.GetString("map").Table(); m != nil {
		w.entries(m, depth, true)
		return
	}
	if m := t.GetString("set").Table(); m != nil {
		w.entries(m, depth, false)
		return
	}
	if s, ok := t.GetString("big_number").Str(); ok {
		w.out.BigNumber(oneLine(s))
		return
	}
	if v := t.GetString("verbatim_string").Table(); v != nil {
		s, ok1 := v.GetString("string").Str()
		format, ok2 := v.GetString("format").Str()
		if ok1 && ok2 && len(format) >= 3 {
			w.out.Verbatim(format[:3], s)
			return
		}
	}
	w.array(t, depth)
}

// oneLine keeps a status or error from ending its line. It returns a copy, because s may be borrowed
// from an argument, and the error statistics outlive the run.
func oneLine(s string) string {
	return strings.Clone(lineBreaks.Replace(s))
}

var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ")

func (w *resultWriter) array(t *lua.Table, depth int) {
	n := 0
	for ; !t.GetInt(n + 1).IsNil(); n++ {
	}
	w.out.Array(n)
	for i := 1; i <= n && w.values <= maxReplyValues; i++ {
		w.value(t.GetInt(i), depth+1)
	}
}

func (w *resultWriter) entries(t *lua.Table, depth int, isMap bool) {
	n := 0
	for range t.All() {
		n++
	}
	if isMap {
		w.out.Map(n)
	} else {
		w.out.Set(n)
	}
	for k, v := range t.All() {
		w.value(k, depth+1)
		if isMap {
			w.value(v, depth+1)
		}
	}
}
