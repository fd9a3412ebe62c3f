package script

import (
	"strconv"
	"unicode/utf8"

	"github.com/cachedserver/cached/server/script/lua"
)

// jsonReader reads one text.
type jsonReader struct {
	vm    *VM
	L     *lua.State
	o     *jsonOptions
	s     string
	pos   int
	depth int
	buf   []byte
}

func (vm *VM) jsonDecode(l *lua.State, o *jsonOptions) int {
	if l.Top() != 1 {
		l.ArgError(1, "expected 1 argument")
	}
	r := jsonReader{vm: vm, L: l, o: o, s: l.Text(1)}
	if len(r.s) >= 2 && (r.s[0] == 0 || r.s[1] == 0) {
		l.Errorf("JSON parser does not support UTF-16 or UTF-32")
	}
	v := r.value()
	r.blanks()
	if r.pos < len(r.s) {
		r.expected("the end")
	}
	return l.Return(v)
}

func (r *jsonReader) blanks() {
	for r.pos < len(r.s) && (r.s[r.pos] == ' ' || r.s[r.pos] == '\t' || r.s[r.pos] == '\n' || r.s[r.pos] == '\r') {
		r.pos++
	}
}

// peek is the next byte that is not blank; 0 at the end.
func (r *jsonReader) peek() byte {
	if r.blanks(); r.pos < len(r.s) {
		return r.s[r.pos]
	}
	return 0
}

// expected raises the error that something else stands here.
func (r *jsonReader) expected(what string) {
	r.blanks()
	at := r.pos
	r.complain(what, r.token(), at)
}

func (r *jsonReader) complain(what, found string, at int) {
	r.L.Errorf("Expected %s but found %s at character %d", what, found, at+1)
}

// token names what stands at the position.
func (r *jsonReader) token() string {
	if r.pos >= len(r.s) {
		return "T_END"
	}
	switch c := r.s[r.pos]; c {
	case '{':
		return "T_OBJ_BEGIN"
	case '}':
		return "T_OBJ_END"
	case '[':
		return "T_ARR_BEGIN"
	case ']':
		return "T_ARR_END"
	case ',':
		return "T_COMMA"
	case ':':
		return "T_COLON"
	case '"':
		r.string("value")
		return "T_STRING"
	}
	for word, name := range map[string]string{"true": "T_BOOLEAN", "false": "T_BOOLEAN", "null": "T_NULL"} {
		if r.word(word) {
			return name
		}
	}
	if _, ok := r.number(); ok {
		return "T_NUMBER"
	}
	return "invalid token"
}

func (r *jsonReader) word(w string) bool {
	if len(r.s)-r.pos >= len(w) && r.s[r.pos:r.pos+len(w)] == w {
		r.pos += len(w)
		return true
	}
	return false
}

func (r *jsonReader) value() lua.Value {
	r.L.Pay(1)
	switch r.peek() {
	case '"':
		return lua.String(r.string("value"))
	case '{':
		return r.object()
	case '[':
		return r.array()
	case 't':
		if r.word("true") {
			return lua.True
		}
	case 'f':
		if r.word("false") {
			return lua.False
		}
	case 'n':
		if r.word("null") {
			return r.vm.null
		}
	}
	if r.pos < len(r.s) {
		if f, ok := r.number(); ok {
			return lua.Number(f)
		}
	}
	r.expected("value")
	return lua.Nil
}

// maxNumber is how many bytes of a number are looked at.
const maxNumber = 400

// number reads a number in strtod's notation, as cjson does unless told to be
// strict: the longest part from here on that is one.
func (r *jsonReader) number() (float64, bool) {
	end := r.pos
	for end < len(r.s) && end < r.pos+maxNumber && isNumberByte(r.s[end]) {
		end++
	}
	for ; end > r.pos && r.s[r.pos] != '+'; end-- {
		word := r.s[r.pos:end]
		if !r.o.decodeInvalid && !strictNumber(word) {
			continue
		}
		if f, ok := lua.ParseNumber(word); ok {
			r.pos = end
			return f, true
		}
	}
	return 0, false
}

func isNumberByte(c byte) bool {
	return lua.IsDigit(c) || lua.IsAlpha(c) || c == '.' || c == '+' || c == '-'
}

// strictNumber: what RFC 8259 calls a number, roughly: no hexadecimal, infinity
// or leading zero.
func strictNumber(w string) bool {
	if w[0] == '-' {
		w = w[1:]
	}
	if w == "" || !lua.IsDigit(w[0]) {
		return false
	}
	return w[0] != '0' || len(w) == 1 || !(lua.IsDigit(w[1]) || w[1]|0x20 == 'x')
}

func (r *jsonReader) down() {
	if r.depth++; r.depth > min(r.o.decodeDepth, maxJSONDepth) {
		r.L.Errorf("Found too many nested data structures (%d) at character %d", r.depth, r.pos+1)
	}
	r.pos++
	r.L.Make(128)
}

func (r *jsonReader) object() lua.Value {
	r.down()
	t := r.vm.L.NewTable(0, 0)
	if r.peek() == '}' {
		r.pos++
		r.depth--
		return lua.Of(t)
	}
	for {
		if r.peek() != '"' {
			r.expected("object key string")
		}
		key := r.string("object key string")
		if r.peek() != ':' {
			r.expected("colon")
		}
		r.pos++
		v := r.value()
		r.L.Make(64)
		t.SetString(key, v)
		switch r.peek() {
		case '}':
			r.pos++
			r.depth--
			return lua.Of(t)
		case ',':
			r.pos++
		default:
			r.expected("comma or object end")
		}
	}
}

func (r *jsonReader) array() lua.Value {
	r.down()
	t := r.vm.L.NewTable(4, 0)
	if r.o.markArrays {
		t.SetMeta(r.vm.list)
	}
	if r.peek() == ']' {
		r.pos++
		r.depth--
		return lua.Of(t)
	}
	for n := 1; ; n++ {
		v := r.value()
		r.L.Make(16)
		t.SetInt(n, v)
		switch r.peek() {
		case ']':
			r.pos++
			r.depth--
			return lua.Of(t)
		case ',':
			r.pos++
		default:
			r.expected("comma or array end")
		}
	}
}

func (r *jsonReader) string(what string) string {
	r.pos++
	from := r.pos
	for r.pos < len(r.s) && r.s[r.pos] != '"' && r.s[r.pos] != '\\' && r.s[r.pos] >= ' ' {
		r.pos++
	}
	r.L.Pay((r.pos - from) / 64)
	if r.pos < len(r.s) && r.s[r.pos] == '"' {
		r.pos++
		return r.s[from : r.pos-1]
	}
	r.buf = append(r.buf[:0], r.s[from:r.pos]...)
	for r.pos < len(r.s) && r.s[r.pos] != '"' {
		c := r.s[r.pos]
		if c != '\\' {
			r.buf = append(r.buf, c)
			r.pos++
			continue
		}
		r.escape(what)
	}
	if r.pos >= len(r.s) {
		r.complain(what, "unexpected end of string", r.pos)
	}
	r.pos++
	r.L.Make(len(r.buf))
	r.L.Pay(len(r.buf) / 16)
	return string(r.buf)
}

func (r *jsonReader) escape(what string) {
	at := r.pos
	c := byte(0)
	if r.pos+1 < len(r.s) {
		c = r.s[r.pos+1]
	}
	r.pos += 2
	switch c {
	case '"', '\\', '/':
		r.buf = append(r.buf, c)
	case 'b':
		r.buf = append(r.buf, '\b')
	case 'f':
		r.buf = append(r.buf, '\f')
	case 'n':
		r.buf = append(r.buf, '\n')
	case 'r':
		r.buf = append(r.buf, '\r')
	case 't':
		r.buf = append(r.buf, '\t')
	case 'u':
		if !r.unicode() {
			r.complain(what, "invalid unicode escape code", at)
		}
	default:
		r.complain(what, "invalid escape code", at)
	}
}

func (r *jsonReader) unicode() bool {
	n, ok := r.hex4()
	if !ok {
		return false
	}
	if n >= 0xdc00 && n < 0xe000 {
		return false
	}
	if n >= 0xd800 && n < 0xdc00 {
		if !r.word(`\u`) {
			return false
		}
		low, ok := r.hex4()
		if !ok || low < 0xdc00 || low >= 0xe000 {
			return false
		}
		n = 0x10000 + (n-0xd800)<<10 + low - 0xdc00
	}
	r.buf = utf8.AppendRune(r.buf, rune(n))
	return true
}

func (r *jsonReader) hex4() (uint64, bool) {
	if r.pos+4 > len(r.s) {
		return 0, false
	}
	n, err := strconv.ParseUint(r.s[r.pos:r.pos+4], 16, 16)
	r.pos += 4
	return n, err == nil
}
