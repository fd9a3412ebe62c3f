package json

import (
	"fmt"
	"math"
	"strconv"
)

// Path says which values of a document are meant.
type Path struct {
	// Legacy: the path does not begin with $. Then it is about one value, and replies are that
	// value's and no list.
	Legacy bool
	steps  []step
}

// step leads from a value to some of its parts.
type step struct {
	what   selector
	deep   bool // "..": to parts of the value and of all values below it
	names  [][]byte
	index  []int
	slice  slice
	filter filter
}

type selector uint8

const (
	byName selector = iota
	byIndex
	bySlice
	byFilter
	all
)

// slice is [from:to:step].
type slice struct{ from, to, step int }

// PathError tells what is wrong with a path, and where.
type PathError struct {
	Path   string
	Offset int
	What   string
}

// Error names the path, or the beginning of a long one.
func (e *PathError) Error() string {
	return fmt.Sprintf("invalid path %q at byte %d: %s", e.Path[:min(len(e.Path), 64)], e.Offset, e.What)
}

// Paths are not longer than maxPath, and their filters nest no deeper than maxFilter.
const (
	maxPath   = 16 << 10
	maxFilter = 64
)

// Root is the path of the whole document, by its older name; $ is the newer.
var (
	Root   = &Path{Legacy: true}
	dollar = &Path{}
)

// ParsePath reads a path:
//
//	$ .name ["name"] ['a','b'] [0] [-1,2] [from:to:step] .* [*] ..name [?(@.price<10 && @.tag=="x")]
//
// Without the $ it is of the older kind, of which the first dot may be missing, too.
func ParsePath(text []byte) (*Path, error) {
	if len(text) == 1 && text[0] == '$' {
		return dollar, nil
	}
	if len(text) == 1 && text[0] == '.' {
		return Root, nil
	}
	p := &pathParser{in: text}
	path := &Path{Legacy: len(text) == 0 || text[0] != '$' || len(text) > 1 && text[1] != '.' && text[1] != '['}
	if len(text) > maxPath {
		p.fail("it is too long")
		return nil, p.err
	}
	switch {
	case !path.Legacy:
		p.at = 1
	case len(text) > 0 && text[0] != '.' && text[0] != '[' && text[0] != '*':
		path.steps = append(path.steps, step{names: [][]byte{p.name()}})
	}
	path.steps = p.steps(path.steps)
	if p.err == nil && p.at < len(text) {
		p.fail("a dot or bracket is missing")
	}
	return path, p.err
}

// IsRoot tells whether the path is that of the whole document.
func (p *Path) IsRoot() bool { return len(p.steps) == 0 }

// Definite tells whether the path leads to one value at most, whatever the document.
func (p *Path) Definite() bool {
	for i := range p.steps {
		if s := &p.steps[i]; s.deep || len(s.names)+len(s.index) != 1 {
			return false
		}
	}
	return true
}

// Last returns the path without its last step, and the name that this is; nil: it is no name.
func (p *Path) Last() (container *Path, name []byte) {
	last := len(p.steps) - 1
	container = &Path{Legacy: p.Legacy, steps: p.steps[:last]}
	if s := &p.steps[last]; len(s.names) == 1 && !s.deep {
		name = s.names[0]
	}
	return container, name
}

type pathParser struct {
	in     []byte
	at     int
	err    error
	nested int
	within bool // a filter, where names end at operators
}

func (p *pathParser) fail(what string) {
	if p.err == nil {
		p.err = &PathError{string(p.in), p.at, what}
		p.at = len(p.in)
	}
}

// peek returns the next byte, 0 at the end.
func (p *pathParser) peek() byte {
	if p.at < len(p.in) {
		return p.in[p.at]
	}
	return 0
}

func (p *pathParser) space() {
	for p.peek() == ' ' {
		p.at++
	}
}

// take reads a word, if it is next.
func (p *pathParser) take(word string) bool {
	if len(p.in)-p.at < len(word) || string(p.in[p.at:p.at+len(word)]) != word {
		return false
	}
	p.at += len(word)
	return true
}

// need reads a word that must be next.
func (p *pathParser) need(word string) {
	if !p.take(word) {
		p.fail(strconv.Quote(word) + " is missing")
	}
}

// steps reads as many steps as there are.
func (p *pathParser) steps(steps []step) []step {
	for p.err == nil {
		var s step
		switch {
		case p.take(".."):
			s.deep = true
		case p.take("."), p.peek() == '[', p.peek() == '*' && p.at == 0:
		default:
			return steps
		}
		switch {
		case p.take("["):
			p.bracket(&s)
		case p.take("*"):
			s.what = all
		default:
			s.names = [][]byte{p.name()}
		}
		steps = append(steps, s)
	}
	return steps
}

// name reads a name without quotation marks.
func (p *pathParser) name() []byte {
	from := p.at
	for ; p.at < len(p.in); p.at++ {
		c := p.in[p.at]
		if c == '.' || c == '[' || c == ']' || c == '"' || c == '\'' || c < ' ' || p.within && isOperator(c) {
			break
		}
	}
	if p.at == from {
		p.fail("a name is missing")
	}
	return Quote(nil, p.in[from:p.at])
}

func isOperator(c byte) bool {
	switch c {
	case ' ', '(', ')', '=', '!', '<', '>', '&', '|', ',', '~', '*', '+', '/', '%':
		return true
	}
	return false
}

// bracket reads a step in brackets, the first of which was read.
func (p *pathParser) bracket(s *step) {
	p.space()
	switch c := p.peek(); {
	case c == '"' || c == '\'':
		p.list(func() { s.names = append(s.names, p.quoted()) })
	case c == '*':
		p.at++
		s.what = all
	case c == '?':
		p.at++
		s.what = byFilter
		p.filter(&s.filter)
	case c == ':':
		p.slice(s, 0)
	default:
		n := p.int()
		p.space()
		if p.peek() == ':' {
			p.slice(s, n)
			break
		}
		s.what, s.index = byIndex, append(s.index, n)
		if p.take(",") {
			p.list(func() { s.index = append(s.index, p.int()) })
		}
	}
	p.space()
	p.need("]")
}

// list reads parts that are separated by commas.
func (p *pathParser) list(part func()) {
	for p.err == nil {
		p.space()
		part()
		p.space()
		if !p.take(",") {
			return
		}
	}
}

func (p *pathParser) int() int {
	from := p.at
	if p.peek() == '-' {
		p.at++
	}
	for p.peek()-'0' <= 9 {
		p.at++
	}
	n, err := strconv.ParseInt(string(p.in[from:p.at]), 10, 32)
	if err != nil {
		p.fail("a name in quotation marks or an index is missing")
	}
	return int(n)
}

// slice reads on from the first colon of a slice.
func (p *pathParser) slice(s *step, from int) {
	s.what, s.slice = bySlice, slice{from, math.MaxInt32, 1}
	ends := func() bool { p.space(); return p.peek() == ']' || p.peek() == ':' }
	p.need(":")
	if !ends() {
		s.slice.to = p.int()
	}
	p.space()
	if p.take(":") && !ends() {
		if s.slice.step = p.int(); s.slice.step < 1 {
			p.fail("the step of a slice must be at least 1")
		}
	}
}

// quoted reads a string in quotation marks of either kind, and returns it as texts have it.
func (p *pathParser) quoted() []byte {
	end := p.peek()
	if end != '"' && end != '\'' {
		p.fail("a quoted field name is missing")
		return nil
	}
	p.at++
	text := []byte{'"'}
	for p.at < len(p.in) && p.in[p.at] != end {
		switch c := p.in[p.at]; {
		case c == '\\' && p.at+1 < len(p.in) && p.in[p.at+1] == '\'':
			text = append(text, '\'')
			p.at += 2
		case c == '\\' && p.at+1 < len(p.in):
			text = append(text, c, p.in[p.at+1])
			p.at += 2
		case c == '"':
			text = append(text, '\\', '"')
			p.at++
		default:
			text = append(text, c)
			p.at++
		}
	}
	compact, err := Compact(nil, append(text, '"'))
	if err != nil || p.at == len(p.in) {
		p.fail("a quoted field name is malformed")
		return nil
	}
	p.at++
	return compact
}
