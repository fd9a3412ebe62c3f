package json

import (
	"encoding/binary"
	"math/bits"
	"sync"
	"unicode/utf16"
	"unicode/utf8"
)

// padding is how many bytes behind a text may be read. They are 0, which ends whatever is read.
const padding = 2 * block

// parser reads a text once and checks it. Most texts are compact as they come, so nothing is written until
// something is found that is not: then what was read so far is copied.
//
// Where it is in the text, i, and in the marks, k, are passed from call to call and returned: they
// change with each string.
type parser struct {
	in    []byte // the text and its padding
	size  int    // of the text
	err   error
	marks marks
	wide  wide
	left  int // from this mark on fewer than four are left, which is what a member may take
	end   int // of the marks
	to    int // they are those of the text up to there

	from int // what stands in the text from there on is compact, and to be copied
	out  []byte

	names []name   // of the objects that are being read, one object behind the other
	table []uint64 // of the names of a large object
	twice bool     // an object may have a name twice
}

// name is where one stands in a text: from its first quote to the last.
type name struct{ from, to uint32 }

var parsers = sync.Pool{New: func() any { return &parser{names: make([]name, 64)} }}

// keptMemory bounds what a parser that waits for the next text holds.
const keptMemory = 64 << 10

// compact returns the text that in begins with in its compact form, nil if it has that already.
func (p *parser) compact(in []byte, size int) ([]byte, error) {
	p.in, p.size, p.err = in, size, nil
	p.end, p.to, p.from, p.out, p.twice = 0, 0, 0, p.out[:0], false
	p.more(0)
	i, k := p.gap(0, 0)
	i, k = p.value(i, k)
	if i, _ = p.gap(i, k); i < size {
		p.fail(i, "unexpected data after the value")
	}
	if p.err != nil {
		return nil, p.err
	}
	text := in[:size]
	if p.from > 0 {
		p.flush(size)
		text = p.out
	}
	if p.twice {
		return appendUnique(nil, text), nil
	}
	if p.from > 0 {
		return text, nil
	}
	return nil, nil
}

// done gives the parser back.
func (p *parser) done() {
	if cap(p.out) > keptMemory {
		p.out = nil
	}
	if len(p.names)+cap(p.table) > keptMemory/8 {
		p.names, p.table = make([]name, 64), nil
	}
	p.in, p.err = nil, nil
	parsers.Put(p)
}

// more finds further marks, four at least, and moves those from k on to the beginning.
func (p *parser) more(k int) {
	n := copy(p.marks[:], p.marks[min(k, p.end):p.end])
	for n < 4 && p.to < p.size+4 {
		whole := min(window, p.size+4-p.to+block-1) &^ (block - 1) // the padding has marks, too
		n += mark(p.in[p.to:p.to+whole], uint32(p.to), p.marks[n:], &p.wide)
		for i, bits := range p.wide[:whole/block] {
			if bits != 0 {
				p.checkUTF8(p.to+i*block, bits)
			}
		}
		p.to += whole
	}
	p.left, p.end = n-3, n
	if n < 4 { // the text has ended
		for i := range 4 {
			p.marks[n+i] = uint32(p.size)
		}
		p.left = len(p.marks)
	}
}

// checkUTF8 looks at a block that is not all ASCII, from the first such byte to the last.
func (p *parser) checkUTF8(at int, wide uint64) {
	begin, end := at+bits.TrailingZeros64(wide), at+bits.Len64(wide)
	if begin == at && at > 0 && p.in[at-1] >= utf8.RuneSelf { // what the block before ends with was looked at
		for begin < end && !utf8.RuneStart(p.in[begin]) {
			begin++
		}
	}
	for !utf8.RuneStart(p.in[end]) {
		end++
	}
	if !utf8.Valid(p.in[begin:end]) {
		p.fail(begin, "a string is not UTF-8")
	}
}

// fail notes the first fault and returns the end of the text, where nothing more is found.
func (p *parser) fail(i int, what string) int {
	if p.err == nil {
		p.err = &SyntaxError{min(i, p.size), what}
	}
	return p.size
}

// word returns the eight bytes from i on.
func word(b []byte, i int) uint64 {
	if i > len(b)-8 {
		return 0
	}
	return binary.LittleEndian.Uint64(b[i:])
}

// value reads a value that stands alone.
func (p *parser) value(i, k int) (int, int) {
	switch p.in[i] {
	case '"':
		return p.string(i, k)
	case '{', '[':
		return p.parts(i, k, 0, 1)
	}
	return p.scalar(i), k
}

// parts reads a container from its bracket on. top is how many names are noted. It is long, since
// all of a text that is usual is read in its loop, without a call for each string.
func (p *parser) parts(i, k, top, depth int) (int, int) {
	if depth > MaxDepth {
		if p.err == nil {
			p.err = ErrDepth
		}
		return p.size, k
	}
	in, first := p.in, top
	seen, shared := uint64(0), uint64(0) // a bit for each name; those that two names have
	end := in[i] + 2                     // both brackets
	i++
	if in[i] <= ' ' {
		i, k = p.gap(i, k)
	}
	if in[i] == end {
		return i + 1, k
	}
	for {
		if k >= p.left {
			p.more(k)
			k = 0
		}
		if end == '}' {
			if top == len(p.names) {
				p.moreNames()
			}
			last := p.marks[k+1] // if there is a quote at i, it is mark k
			p.names[top] = name{uint32(i), last}
			top++
			if in[i] == '"' && in[last] == '"' && in[last+1] == ':' {
				bit := uint64(1) << ((uint(in[i+1]) + uint(in[last-1]) + 17*(uint(last)-uint(i))) & 63)
				shared |= seen & bit
				seen |= bit
				i, k = int(last)+2, k+2
			} else if i, k = p.name(i, k, top-1); p.err != nil {
				return i, k
			} else {
				shared = 1
			}
			if in[i] <= ' ' {
				i, k = p.gap(i, k)
			}
		}
		switch in[i] {
		case '"':
			if last := p.marks[k+1]; in[last] == '"' {
				i, k = int(last)+1, k+2
			} else {
				i, k = p.string(i, k)
			}
		case '{', '[':
			i, k = p.parts(i, k, top, depth+1)
		default:
			i = p.scalar(i)
		}
		if in[i] <= ' ' {
			i, k = p.gap(i, k)
		}
		if in[i] != ',' {
			break
		}
		i++
		if in[i] <= ' ' {
			i, k = p.gap(i, k)
		}
	}
	if in[i] != end {
		return p.fail(i, "expected a comma or a closing bracket"), k
	}
	if shared != 0 && p.repeated(p.names[first:top]) {
		p.twice = true
	}
	return i + 1, k
}

func (p *parser) moreNames() { p.names = append(p.names, make([]name, len(p.names))...) }

// gap passes over white space.
func (p *parser) gap(i, k int) (int, int) {
	begin := i
	for c := p.in[i]; c == ' ' || c == '\n' || c == '\r' || c == '\t'; c = p.in[i] {
		i++
	}
	if i > begin {
		p.flush(begin)
		p.from = i
		k = p.pass(i, k)
	}
	return i, k
}

// pass returns the first mark that is not before i.
func (p *parser) pass(i, k int) int {
	for ; ; k++ {
		if k >= p.left {
			p.more(k)
			k = 0
		}
		if int(p.marks[k]) >= i {
			return k
		}
	}
}

// flush copies what was read up to i and is compact.
func (p *parser) flush(i int) {
	if cap(p.out) < p.size {
		p.out = append(make([]byte, 0, p.size+p.size/8), p.out...)
	}
	p.out = append(p.out, p.in[p.from:i]...)
	p.from = i
}

// name reads a name and colon that do not stand there in the usual way.
func (p *parser) name(i, k, top int) (int, int) {
	if p.in[i] != '"' {
		return p.fail(i, "expected an object key"), k
	}
	from, begin := p.from, i
	i, k = p.string(i, k)
	p.names[top] = name{uint32(begin), uint32(max(i, 1) - 1)}
	p.twice = p.twice || p.from != from // it has another text than here
	if p.in[i] <= ' ' {
		i, k = p.gap(i, k)
	}
	if p.in[i] != ':' {
		return p.fail(i, "a colon is missing"), k
	}
	return i + 1, k
}

// string reads a string from its quote on.
func (p *parser) string(i, k int) (int, int) {
	for i++; ; {
		k = p.pass(i, k)
		i = int(p.marks[k])
		switch c := p.in[i]; {
		case c == '"':
			return i + 1, k + 1
		case i >= p.size:
			return p.fail(i, "unterminated string"), k
		case c != '\\':
			return p.fail(i, "unescaped control character in a string"), k
		}
		if i = p.escape(i); p.err != nil {
			return p.size, k
		}
	}
}

// escape reads what stands for one character.
func (p *parser) escape(i int) int {
	c := p.in[i+1]
	switch c {
	case '"', '\\', 'b', 'f', 'n', 'r', 't':
		return i + 2
	case '/':
		p.flush(i)
		p.from = i + 1
		return i + 2
	case 'u':
	case 0:
		if i+1 >= p.size {
			return p.fail(i+1, "unterminated string")
		}
		fallthrough
	default:
		return p.fail(i, "unknown escape in a string")
	}
	begin := i
	r := hex4(p.in[i+2 : p.size])
	i += 6
	if utf16.IsSurrogate(r) {
		low := rune(-1)
		if p.in[i] == '\\' && p.in[i+1] == 'u' {
			low = hex4(p.in[i+2 : p.size])
		}
		if r = utf16.DecodeRune(r, low); r == utf8.RuneError {
			r = -1
		}
		i += 6
	}
	if r < 0 {
		return p.fail(i, "invalid \\u escape in a string")
	}
	p.flush(begin)
	p.out = appendRune(p.out, r)
	p.from = i
	return i
}

// scalar reads a number or word. Numbers of up to seven digits, and as many behind a point, are read here.
func (p *parser) scalar(i int) int {
	w := word(p.in, i)
	if n := digits(w); n > 0 && n < 8 && (byte(w) != '0' || n == 1) {
		end := i + n
		if p.in[end] == '.' {
			// Up to four of them are written as they stand, whatever is before, but for zeros at the end.
			if n = digits(word(p.in, end+1)); n > 0 && n <= 4 && (p.in[end+n] != '0' || n == 1) {
				end += 1 + n
			}
		}
		if c := p.in[end]; c == ',' || c == '}' || c == ']' {
			return end
		}
	}
	switch uint32(w) {
	case 't' | 'r'<<8 | 'u'<<16 | 'e'<<24, 'n' | 'u'<<8 | 'l'<<16 | 'l'<<24:
		return i + 4
	case 'f' | 'a'<<8 | 'l'<<16 | 's'<<24:
		if byte(w>>32) == 'e' {
			return i + 5
		}
	}
	switch c := byte(w); {
	case c == '-' || c >= '0' && c <= '9':
		return p.number(i)
	case c == 't' || c == 'f' || c == 'n':
		return p.fail(i, "invalid literal")
	}
	return p.fail(i, "a value is missing")
}

// digits returns how many of the eight bytes of w are digits, from the lowest on.
func digits(w uint64) int {
	w ^= ones * '0'
	return bits.TrailingZeros64((w+ones*(0x7f-9)|w)&highs) / 8
}
