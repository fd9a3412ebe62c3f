package json

import (
	"bytes"
	"regexp"
)

// filter is a condition on a value, "@". It is a tree whose leaves compare two operands, or ask
// whether there is a value.
type filter struct {
	what        relation
	sides       []filter // of and, or, not
	left, right operand
	regexp      *regexp.Regexp
}

type relation uint8

const (
	exists relation = iota
	and
	or
	not
	equal
	unequal
	less
	atMost
	greater
	atLeast
	matches
)

// relations are the signs of comparisons, the longer ones first.
var relations = []struct {
	sign string
	what relation
}{{"==", equal}, {"!=", unequal}, {"<=", atMost}, {">=", atLeast}, {"=~", matches}, {"<", less}, {">", greater}}

// operand is a text, or a path from the value at hand or from the root.
type operand struct {
	text []byte
	root bool
	path []step
}

// filter reads a condition behind its question mark.
func (p *pathParser) filter(f *filter) {
	within := p.within
	p.within = true
	p.either(f)
	p.within = within
}

// either reads conditions one of which must hold.
func (p *pathParser) either(f *filter) { p.joined(f, or, "||", p.both) }

// both reads conditions that must hold together.
func (p *pathParser) both(f *filter) { p.joined(f, and, "&&", p.condition) }

func (p *pathParser) joined(f *filter, what relation, sign string, side func(*filter)) {
	if p.nested++; p.nested > maxFilter {
		p.fail("filters are nested too deeply")
		return
	}
	defer func() { p.nested-- }()
	side(f)
	for p.space(); p.err == nil && p.take(sign); p.space() {
		if f.what != what || len(f.sides) == 0 {
			*f = filter{what: what, sides: []filter{*f}}
		}
		var next filter
		side(&next)
		f.sides = append(f.sides, next)
	}
}

func (p *pathParser) condition(f *filter) {
	p.space()
	switch {
	case p.take("("):
		var inner filter
		p.either(&inner)
		p.space()
		p.need(")")
		*f = filter{what: and, sides: []filter{inner}} // closed, so that no other side joins it
		return
	case p.peek() == '!':
		p.at++
		if p.nested++; p.nested > maxFilter {
			p.fail("filters are nested too deeply")
			return
		}
		var inner filter
		p.condition(&inner)
		p.nested--
		*f = filter{what: not, sides: []filter{inner}}
		return
	}
	f.left = p.operand()
	p.space()
	for _, r := range relations {
		if p.take(r.sign) {
			f.what = r.what
			p.space()
			f.right = p.operand()
			if r.what == matches {
				p.pattern(f)
			}
			return
		}
	}
	if f.left.text != nil {
		p.fail("a comparison is missing")
	}
}

func (p *pathParser) pattern(f *filter) {
	if len(f.right.text) == 0 || f.right.text[0] != '"' {
		p.fail("=~ needs a regular expression in quotation marks")
		return
	}
	r, err := regexp.Compile(string(Unquote(nil, f.right.text)))
	if err != nil {
		p.fail("a regular expression is malformed")
		return
	}
	f.regexp = r
}

func (p *pathParser) operand() (o operand) {
	switch c := p.peek(); c {
	case '@', '$':
		p.at++
		o.root = c == '$'
		o.path = p.steps(nil)
	case '"', '\'':
		o.text = p.quoted()
	default:
		from := p.at
		for p.at < len(p.in) && !bytes.ContainsRune([]byte(" )]=!<>&|,"), rune(p.in[p.at])) {
			p.at++
		}
		text, err := Compact(nil, p.in[from:p.at])
		if err != nil {
			p.fail("a value to compare with is missing")
			return o
		}
		o.text = text
	}
	return o
}

// holds tells whether a condition holds of a value.
func (f *filter) holds(s *search, p Place) bool {
	switch f.what {
	case and:
		for i := range f.sides {
			if !f.sides[i].holds(s, p) {
				return false
			}
		}
		return true
	case or:
		for i := range f.sides {
			if f.sides[i].holds(s, p) {
				return true
			}
		}
		return false
	case not:
		return !f.sides[0].holds(s, p)
	}
	left, found := f.left.value(s, p)
	if f.what == exists {
		return found
	}
	right, there := f.right.value(s, p)
	if !found || !there {
		return f.what == unequal && found != there
	}
	if f.what == matches {
		return left[0] == '"' && f.regexp.Match(Unquote(nil, left))
	}
	return f.compares(left, right)
}

// value returns the operand's text: that of the first value at its path.
func (o *operand) value(s *search, p Place) (text []byte, found bool) {
	if o.text != nil {
		return o.text, true
	}
	if o.root {
		p = s.d.Root()
	}
	s.d.first(s, p, o.path, func(at Place) {
		found = true
		if k := s.d.Kind(at); k == '{' || k == '[' {
			s.left -= s.d.Length(at) / 16
			text = s.d.Append(nil, at)
		} else {
			text = s.d.Scalar(at)
		}
	})
	return text, found
}

// compares compares two texts. Values of different kinds are unequal and not ordered.
func (f *filter) compares(a, b []byte) bool {
	order := 0
	switch {
	case IsNumber(a) && IsNumber(b):
		order = ParseNumber(a).compare(ParseNumber(b))
	case a[0] == '"' && b[0] == '"':
		order = bytes.Compare(Unquote(nil, a), Unquote(nil, b))
	default:
		same := bytes.Equal(a, b)
		return f.what == equal && same || f.what == unequal && !same
	}
	switch f.what {
	case equal:
		return order == 0
	case unequal:
		return order != 0
	case less:
		return order < 0
	case atMost:
		return order <= 0
	case greater:
		return order > 0
	}
	return order >= 0
}

// IsNumber tells whether a compact text is a number.
func IsNumber(text []byte) bool { return text[0] == '-' || text[0]-'0' <= 9 }
