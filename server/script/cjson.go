package script

import (
	"math"
	"strconv"

	"github.com/cachedserver/cached/server/script/lua"
)

// jsonOptions are the options of one cjson library. Those of the global library are reset after each run,
// except in the keeper.
type jsonOptions struct {
	convert       bool // sparse arrays become objects
	ratio, safe   int  // an array is sparse if max > ratio*count and max > safe
	encodeDepth   int
	decodeDepth   int
	precision     int
	encodeInvalid int // of NaN and its like: 0 refused, 1 written, 2 null
	decodeInvalid bool
	keepBuffer    bool
	markArrays    bool // arrays are decoded with a metatable, by which an empty one stays an array
}

var defaultJSON = jsonOptions{ratio: 2, safe: 10, encodeDepth: 1000, decodeDepth: 1000, precision: 14, decodeInvalid: true, keepBuffer: true}

// maxJSONDepth is how deep it goes whatever the options say: it is recursive.
const maxJSONDepth = 20_000

// jsonLibBytes is the approximate size of the table and the functions that cjson.new creates.
const jsonLibBytes = 2 << 10

// jsonLib returns the global cjson library.
func (vm *VM) jsonLib() *lua.Table {
	vm.json = defaultJSON
	vm.list = lua.NewTable(0, 0).Seal()
	vm.null = lua.Data(&lua.UserData{Text: "userdata: (nil)"})
	return vm.jsonInstance(&vm.json)
}

// jsonInstance returns a cjson library whose functions share the options o.
func (vm *VM) jsonInstance(o *jsonOptions) *lua.Table {
	t := define(functions{
		"encode":                  func(l *lua.State) int { return vm.jsonEncode(l, o) },
		"decode":                  func(l *lua.State) int { return vm.jsonDecode(l, o) },
		"encode_sparse_array":     o.setSparse,
		"encode_max_depth":        func(l *lua.State) int { return jsonInt(l, &o.encodeDepth, 1, math.MaxInt32) },
		"decode_max_depth":        func(l *lua.State) int { return jsonInt(l, &o.decodeDepth, 1, math.MaxInt32) },
		"encode_number_precision": func(l *lua.State) int { return jsonInt(l, &o.precision, 1, 14) },
		"encode_keep_buffer":      func(l *lua.State) int { return jsonBool(l, &o.keepBuffer) },
		"encode_invalid_numbers":  o.setEncodeInvalid,
		"decode_invalid_numbers":  func(l *lua.State) int { return jsonBool(l, &o.decodeInvalid) },
		"new":                     vm.jsonNew,

		"decode_array_with_array_mt": func(l *lua.State) int { return jsonBool(l, &o.markArrays) },
	})
	t.SetString("null", vm.null)
	t.SetString("_NAME", lua.String("cjson"))
	t.SetString("_VERSION", lua.String("2.1.0"))
	return t
}

// jsonNew returns a library with its own options, which start at their defaults.
func (vm *VM) jsonNew(l *lua.State) int {
	l.Make(jsonLibBytes)
	l.Pay(jsonLibBytes / 16)
	o := defaultJSON
	return l.Return(lua.Of(vm.jsonInstance(&o)))
}

func jsonInt(l *lua.State, at *int, low, high int) int {
	if !l.Arg(1).IsNil() {
		n := l.Int(1)
		if n < low || n > high {
			l.ArgError(1, "expected integer between %d and %d", low, high)
		}
		*at = n
	}
	return l.Return(lua.Int(*at))
}

// jsonSwitch sets an option from the first argument, unless that is nil. The string "off" means false.
func jsonSwitch(l *lua.State, at *bool) {
	if v := l.Arg(1); !v.IsNil() {
		s, _ := v.Str()
		*at = v.True() && s != "off"
	}
}

func jsonBool(l *lua.State, at *bool) int {
	jsonSwitch(l, at)
	return l.Return(lua.Bool(*at))
}

func (o *jsonOptions) setEncodeInvalid(l *lua.State) int {
	s, isString := l.Arg(1).Str()
	switch v := l.Arg(1); {
	case s == "null":
		o.encodeInvalid = 2
	case s == "on", v.Equal(lua.True):
		o.encodeInvalid = 1
	case s == "off", v.Equal(lua.False):
		o.encodeInvalid = 0
	case isString:
		l.ArgError(1, "invalid option '%s'", s)
	}
	if o.encodeInvalid == 2 {
		return l.Return(lua.String("null"))
	}
	return l.Return(lua.Bool(o.encodeInvalid == 1))
}

func (o *jsonOptions) setSparse(l *lua.State) int {
	jsonSwitch(l, &o.convert)
	o.ratio = l.OptInt(2, o.ratio)
	o.safe = l.OptInt(3, o.safe)
	l.Push(lua.Bool(o.convert))
	l.Push(lua.Int(o.ratio))
	l.Push(lua.Int(o.safe))
	return 3
}

// jsonWriter writes one value.
type jsonWriter struct {
	vm *VM
	L  *lua.State
	o  *jsonOptions
	output
}

func (vm *VM) jsonEncode(l *lua.State, o *jsonOptions) int {
	if l.Top() != 1 {
		l.ArgError(1, "expected 1 argument")
	}
	w := jsonWriter{vm: vm, L: l, o: o}
	return l.Return(w.build(l, vm.run.Limits.Memory, func() { w.value(l.Arg(1), 0) }))
}

func (w *jsonWriter) value(v lua.Value, depth int) {
	switch v.Kind() {
	case lua.KindString:
		s, _ := v.Str()
		w.string(s)
	case lua.KindNumber:
		f, _ := v.Float()
		w.number(f)
	case lua.KindBool:
		w.b = strconv.AppendBool(w.b, v.True())
	case lua.KindNil, lua.KindUserData: // cjson.null is the only one
		w.b = append(w.b, "null"...)
	case lua.KindTable:
		w.table(v.Table(), depth+1)
	default:
		w.L.Errorf("Cannot serialise %s: type not supported", v.Type())
	}
}

// jsonStride is how many bytes of a string are written between two payments.
const jsonStride = 64 << 10

func (w *jsonWriter) string(s string) {
	w.L.Pay(len(s)/64 + 1)
	w.b = append(w.b, '"')
	for len(s) > 0 {
		n := min(len(s), jsonStride)
		for i := range n {
			w.b = appendJSONByte(w.b, s[i])
		}
		s = s[n:]
		w.flush(w.L)
	}
	w.b = append(w.b, '"')
}

func appendJSONByte(b []byte, c byte) []byte {
	const hex = "0123456789abcdef"
	switch c {
	case '"', '\\', '/':
		return append(b, '\\', c)
	case '\b':
		return append(b, `\b`...)
	case '\t':
		return append(b, `\t`...)
	case '\n':
		return append(b, `\n`...)
	case '\f':
		return append(b, `\f`...)
	case '\r':
		return append(b, `\r`...)
	}
	if c < ' ' || c == 127 {
		return append(b, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
	}
	return append(b, c)
}

func (w *jsonWriter) number(f float64) {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		switch w.o.encodeInvalid {
		case 0:
			w.L.Errorf("Cannot serialise number: must not be NaN or Inf")
		case 2:
			w.b = append(w.b, "null"...)
			return
		}
	}
	w.b = lua.AppendG(w.b, f, w.o.precision)
}

func (w *jsonWriter) table(t *lua.Table, depth int) {
	if depth > min(w.o.encodeDepth, maxJSONDepth) {
		w.L.Errorf("Cannot serialise, excessive nesting (%d)", depth)
	}
	if t.Meta() == w.vm.list {
		w.array(t, t.Len(), depth)
		return
	}
	if n := w.arrayLength(t); n > 0 {
		w.array(t, n, depth)
		return
	}
	w.object(t, depth)
}

// arrayLength is the largest index of a table that is an array, else -1.
func (w *jsonWriter) arrayLength(t *lua.Table) int {
	most, count := 0.0, 0
	for k := range t.All() {
		n, ok := k.Float()
		if !ok || n <= 0 || math.Floor(n) != n {
			return -1
		}
		most = max(most, n)
		count++
		if count&255 == 0 {
			w.L.Pay(16)
		}
	}
	if w.o.ratio > 0 && most > float64(count)*float64(w.o.ratio) && most > float64(w.o.safe) {
		if !w.o.convert {
			w.L.Errorf("Cannot serialise table: excessively sparse array")
		}
		return -1
	}
	return int(min(most, math.MaxInt32))
}

func (w *jsonWriter) array(t *lua.Table, n, depth int) {
	w.b = append(w.b, '[')
	for i := 1; i <= n; i++ {
		if i > 1 {
			w.b = append(w.b, ',')
		}
		w.value(t.GetInt(i), depth)
		w.flush(w.L)
	}
	w.b = append(w.b, ']')
}

func (w *jsonWriter) object(t *lua.Table, depth int) {
	w.b = append(w.b, '{')
	first := true
	for k, v := range t.All() {
		if !first {
			w.b = append(w.b, ',')
		}
		first = false
		if s, ok := k.Str(); ok {
			w.string(s)
		} else if n, ok := k.Float(); ok {
			w.b = append(w.b, '"')
			w.number(n)
			w.b = append(w.b, '"')
		} else {
			w.L.Errorf("Cannot serialise %s: table key must be a number or string", k.Type())
		}
		w.b = append(w.b, ':')
		w.value(v, depth)
		w.flush(w.L)
	}
	w.b = append(w.b, '}')
}
