package lua

import (
	"strconv"
	"strings"
)

// BaseLib is what Lua has without a library's name, but for files and environments.
// caught, if not nil, pushes the results of pcall for an error, and returns their number.
func BaseLib(caught func(*State, Value) int) map[string]*Function {
	lib := map[string]*Function{}
	for name, f := range map[string]Native{
		"assert": (*State).baseAssert, "collectgarbage": (*State).collectGarbage, "error": (*State).baseError, "gcinfo": (*State).gcInfo,
		"getmetatable": (*State).getMetatable, "load": (*State).baseLoad, "loadstring": (*State).loadString, "pcall": pcall(caught),
		"rawequal": (*State).rawEqual, "rawget": (*State).rawGet, "rawset": (*State).rawSet, "select": (*State).baseSelect,
		"setmetatable": (*State).setMetatable, "tonumber": (*State).toNumber, "tostring": (*State).toString, "type": (*State).baseType,
		"unpack": (*State).unpack, "xpcall": (*State).xpcall,
	} {
		lib[name] = NewFunction(f)
	}
	next := &Function{native: (*State).baseNext, step: stepAll}
	lib["next"] = next
	lib["pairs"] = iterator(next, Nil)
	lib["ipairs"] = iterator(&Function{native: (*State).nextIndex, step: stepIndex}, Int(0))
	return lib
}

func (l *State) baseAssert() int {
	if l.Any(1).True() {
		return l.Top()
	}
	if l.Arg(2).IsNil() {
		l.Errorf("assertion failed!")
	}
	l.Errorf("%s", l.Text(2))
	return 0
}

// collectGarbage does as if: memory is the process's affair.
func (l *State) collectGarbage() int {
	if l.Arg(1).IsNil() || l.Text(1) != "count" {
		return l.Return(Int(0))
	}
	return l.Return(Number(float64(l.made+l.room-l.bytes) / 1024))
}

func (l *State) gcInfo() int { return l.Return(Int(int(l.made+l.room-l.bytes) / 1024)) }

func (l *State) baseError() int {
	v, level := l.Arg(1), l.OptInt(2, 1)
	if s, ok := v.Text(); ok && level > 0 {
		v = String(l.Where(level) + s)
	}
	l.Raise(v)
	return 0
}

func (l *State) getMetatable() int {
	t := l.metatable(l.Any(1))
	if t == nil {
		return l.Return(Nil)
	}
	if shown := t.GetString("__metatable"); !shown.IsNil() {
		return l.Return(shown)
	}
	return l.Return(t.value())
}

func (l *State) setMetatable() int {
	t, meta := l.Table(1), l.Arg(2)
	if l.Top() < 2 || !meta.IsNil() && !meta.isTable() {
		l.ArgError(2, "nil or table expected")
	}
	if t.meta != nil && !t.meta.GetString("__metatable").IsNil() {
		l.Errorf("cannot change a protected metatable")
	}
	l.saveTable(l.writable(1))
	t.meta = meta.Table()
	return l.Return(t.value())
}

// iterator returns a function that starts a loop over a table.
func iterator(next *Function, control Value) *Function {
	return NewFunction(func(l *State) int {
		t := l.Table(1)
		l.Push(next.value())
		l.Push(t.value())
		l.Push(control)
		return 3
	})
}

func (l *State) baseNext() int {
	k, v, ok := l.Table(1).Next(l.Arg(2))
	if !ok {
		l.fail("invalid key to 'next'")
	}
	if l.Push(k); k.IsNil() {
		return 1
	}
	l.Push(v)
	return 2
}

func stepAll(t, key Value) (k, v Value, ok bool) {
	if !t.isTable() {
		return Nil, Nil, false
	}
	return t.table().Next(key)
}

func (l *State) nextIndex() int {
	i := l.Int(2) + 1
	v := l.Table(1).GetInt(i)
	if v.IsNil() {
		return l.Return(Nil)
	}
	l.Push(Int(i))
	l.Push(v)
	return 2
}

func stepIndex(t, at Value) (k, v Value, ok bool) {
	if !t.isTable() || !at.isNumber() {
		return Nil, Nil, false
	}
	i := int(at.float()) + 1
	if v = t.table().GetInt(i); v.IsNil() {
		return Nil, Nil, true
	}
	return Int(i), v, true
}

func (l *State) rawEqual() int { return l.Return(Bool(equal(l.Any(1), l.Any(2)))) }

func (l *State) rawGet() int { return l.Return(l.Table(1).Get(l.Any(2))) }

func (l *State) rawSet() int {
	t := l.Table(1)
	l.SetRaw(t, l.Any(2), l.Any(3))
	return l.Return(t.value())
}

func (l *State) baseType() int { return l.Return(String(l.Any(1).Type())) }

// pcall runs a function and returns its error.
func pcall(caught func(*State, Value) int) Native {
	return func(l *State) int {
		l.Any(1)
		n, at := l.Top(), l.base
		err := l.protect(func() { l.call(at, -1) }, nil)
		if err != nil {
			l.Push(False)
			if caught != nil {
				return 1 + caught(l, err.Value)
			}
			l.Push(err.Value)
			return 2
		}
		n = l.top - at
		l.Push(Nil)
		copy(l.stack[at+1:l.top], l.stack[at:at+n])
		l.stack[at] = True
		return n + 1
	}
}

func (l *State) xpcall() int {
	fn, handler := l.Arg(1), l.Any(2)
	at := l.top
	l.Push(fn)
	result := Nil
	err := l.protect(func() { l.call(at, -1) }, func(e *Error) { result = l.handled(handler, e) })
	if err != nil {
		l.Push(False)
		l.Push(result)
		return 2
	}
	n := l.top - at
	l.Push(Nil)
	copy(l.stack[at+1:l.top], l.stack[at:at+n])
	l.stack[at] = True
	return n + 1
}

// handled is what an error handler makes of an error. It runs as deep as the error was
// raised, as it does in Lua: so one that fails like what it handles comes to an end.
func (l *State) handled(handler Value, e *Error) (v Value) {
	v = String(textInHandling)
	if l.nest >= maxNest {
		return v
	}
	at := max(l.vacant(), l.top)
	l.protect(func() {
		l.reach(at + window)
		l.stack[at], l.stack[at+1] = handler, e.Value
		l.top = at + 2
		l.call(at, 1)
		v = l.stack[at]
	}, nil)
	return v
}

func (l *State) loadString() int {
	text := l.Text(1)
	name := text
	if !l.Arg(2).IsNil() {
		name = l.Text(2)
	}
	return l.loaded(text, name)
}

func (l *State) baseLoad() int {
	fn, name := l.Function(1), "=(load)"
	if !l.Arg(2).IsNil() {
		name = l.Text(2)
	}
	var b strings.Builder
	for {
		l.Push(fn)
		l.Call(0, 1)
		piece := l.Pop()
		if piece.IsNil() || piece.isString() && piece.text() == "" {
			break
		}
		if !piece.isString() {
			l.Push(Nil)
			l.Push(String("reader function must return a string"))
			return 2
		}
		l.Make(2 * len(piece.text()))
		if b.WriteString(piece.text()); b.Len() > MaxBody {
			break // it is refused
		}
	}
	return l.loaded(b.String(), name)
}

// loaded returns the function that a text is, or nil and why it is none.
func (l *State) loaded(text, name string) int {
	l.Pay(len(text) / 8)
	l.Make(16 * len(text))
	p, err := Load(text, chunkName(name))
	if err != nil {
		l.Push(Nil)
		l.Push(String(err.Error()))
		return 2
	}
	return l.Return(Bind(p, l.globals).value())
}

// chunkName is how Lua shows the name of a chunk.
func chunkName(name string) string {
	if name != "" && (name[0] == '=' || name[0] == '@') {
		return name[1:min(len(name), 60)]
	}
	line, _, more := strings.Cut(name, "\n")
	if more || len(line) > 40 {
		line = line[:min(len(line), 40)] + "..."
	}
	return `[string "` + line + `"]`
}

func (l *State) baseSelect() int {
	n := l.Top()
	if s, ok := l.Arg(1).Str(); ok && s == "#" {
		return l.Return(Int(n - 1))
	}
	i := l.Int(1)
	if i < 0 {
		i = n + i
	} else if i > n {
		i = n
	}
	if i < 1 {
		l.ArgError(1, "index out of range")
	}
	return n - i
}

func (l *State) toNumber() int {
	base := l.OptInt(2, 10)
	if base == 10 {
		if f, ok := l.Any(1).ToNumber(); ok {
			return l.Return(Number(f))
		}
		return l.Return(Nil)
	}
	if base < 2 || base > 36 {
		l.ArgError(2, "base out of range")
	}
	s := strings.ToLower(strings.Trim(l.Text(1), " \t\n\v\f\r"))
	negative := strings.HasPrefix(s, "-")
	s = strings.TrimPrefix(s, "-")
	if base == 16 {
		s = strings.TrimPrefix(s, "0x")
	}
	n, err := strconv.ParseUint(s, base, 64)
	if err != nil && !isRange(err) || strings.ContainsAny(s, "_+") {
		return l.Return(Nil)
	}
	if negative { // of an unsigned number, as C has it
		n = -n
	}
	return l.Return(Number(float64(n)))
}

func (l *State) toString() int {
	v := l.Any(1)
	if how := l.Metafield(v, "__tostring"); !how.IsNil() {
		l.Push(how)
		l.Push(v)
		l.Call(1, 1)
		return 1
	}
	if v.isString() {
		return l.Return(v)
	}
	return l.Return(String(v.Show()))
}

func (l *State) unpack() int {
	t := l.Table(1)
	first := l.OptInt(2, 1)
	last := l.OptInt(3, t.Len())
	if first > last {
		return 0
	}
	n := last - first + 1
	if n >= MaxResults || n <= 0 {
		l.Errorf("too many results to unpack")
	}
	l.reach(l.top + n + window)
	for i := first; i <= last; i++ {
		l.stack[l.top] = t.GetInt(i)
		l.top++
	}
	return n
}
