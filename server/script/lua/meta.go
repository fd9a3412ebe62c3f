package lua

import (
	"math"
	"strings"
)

// event is what a metamethod is for.
type event uint8

const (
	eventIndex event = iota
	eventNewIndex
	eventCall
	eventEq
	eventLt
	eventLe
	eventConcat
	eventLen
	eventUnm
	eventAdd // the rest in the order of the operations
	eventSub
	eventMul
	eventDiv
	eventMod
	eventPow
	events
)

var eventNames, eventHashes = func() (names [events]Value, hashes [events]uint32) {
	for i, name := range strings.Fields("__index __newindex __call __eq __lt __le __concat __len __unm __add __sub __mul __div __mod __pow") {
		names[i] = String(name)
		hashes[i] = hashOf(names[i])
	}
	return names, hashes
}()

// event returns a metatable's method, or nil. It remembers those that are not there.
func (t *Table) event(e event) Value {
	if t == nil || t.absent>>e&1 != 0 {
		return Nil
	}
	v := t.getHashed(eventNames[e], eventHashes[e])
	if v.n == 0 {
		t.absent |= 1 << e
	}
	return v
}

func (s *State) metatable(v Value) *Table {
	switch {
	case v.isTable():
		return v.table().meta
	case v.isString():
		return s.strings
	}
	return nil
}

func (s *State) metamethod(v Value, e event) Value { return s.metatable(v).event(e) }

// Metafield returns a field of a value's metatable, or nil.
func (s *State) Metafield(v Value, name string) Value {
	if t := s.metatable(v); t != nil {
		return t.GetString(name)
	}
	return Nil
}

// SetStringMeta gives strings a metatable.
func (s *State) SetStringMeta(t *Table) { s.strings = t }

// vacant is the first place of the stack above what the present frame uses.
func (s *State) vacant() int {
	if f := s.frame; f.fn != nil && f.fn.proto != nil {
		return f.base + f.fn.proto.registers
	}
	return s.top
}

// callMeta calls a metamethod, and returns its first result.
func (s *State) callMeta(how, a, b Value) Value {
	at, top := s.vacant(), s.top
	s.reach(at + window)
	s.stack[at], s.stack[at+1], s.stack[at+2] = how, a, b
	s.top = at + 3
	s.call(at, 1)
	s.top = top
	return s.stack[at]
}

// maxChain bounds how many __index or __newindex lead to one another.
const maxChain = 100

// index is v[key]. at is where v lies in the stack, for messages; -1: elsewhere.
func (s *State) index(v, key Value, at int) Value {
	for range maxChain {
		var how Value
		if t := v.Table(); t != nil {
			if e := t.Get(key); e.n != 0 {
				return e
			}
			if how = t.meta.event(eventIndex); how.n == 0 {
				return Nil
			}
		} else if how = s.metamethod(v, eventIndex); how.n == 0 {
			s.complain("index", v, at)
		}
		if how.isFunction() {
			return s.callMeta(how, v, key)
		}
		v, at = how, -1
	}
	s.fail("loop in gettable")
	return Nil
}

// Index is v[key], with metamethods.
func (s *State) Index(v, key Value) Value { return s.index(v, key, -1) }

// setIndex is v[key] = e.
func (s *State) setIndex(v, key, e Value, at int) {
	for range maxChain {
		var how Value
		if t := v.Table(); t != nil {
			if t.readOnly {
				s.fail("%s", textReadOnly)
			}
			if t.meta == nil || t.Get(key).n != 0 {
				s.SetRaw(t, key, e)
				return
			}
			if how = t.meta.event(eventNewIndex); how.n == 0 {
				s.SetRaw(t, key, e)
				return
			}
		} else if how = s.metamethod(v, eventNewIndex); how.n == 0 {
			s.complain("index", v, at)
		}
		if how.isFunction() {
			s.callMeta3(how, v, key, e)
			return
		}
		v, at = how, -1
	}
	s.fail("loop in settable")
}

func (s *State) callMeta3(how, a, b, c Value) {
	at, top := s.vacant(), s.top
	s.reach(at + window)
	s.stack[at], s.stack[at+1], s.stack[at+2], s.stack[at+3] = how, a, b, c
	s.top = at + 4
	s.call(at, 0)
	s.top = top
}

// SetRaw sets an element without metamethods, and counts what the table takes for it.
func (s *State) SetRaw(t *Table, key, v Value) {
	switch {
	case t.readOnly:
		s.fail("%s", textReadOnly)
	case key.n == 0:
		s.fail("table index is nil")
	case key.isNumber() && key.float() != key.float():
		s.fail("table index is NaN")
	}
	s.saveElement(t, key)
	elements, entries := cap(t.array), cap(t.entries)
	t.Set(key, v)
	if cap(t.array) != elements || cap(t.entries) != entries {
		s.Make(ElementBytes*cap(t.array) + EntryBytes*cap(t.entries))
	}
}

// calculate is an arithmetic operation on two numbers.
func calculate(op opcode, x, y float64) float64 {
	switch op {
	case opAdd:
		return x + y
	case opSub:
		return x - y
	case opMul:
		return x * y
	case opDiv:
		return x / y
	case opMod:
		return modulo(x, y)
	}
	return power(x, y)
}

// power is Lua's ^. A result that is no number has its sign set, as processors have it.
func power(x, y float64) float64 {
	f := math.Pow(x, y)
	if f != f && x == x && y == y {
		return math.Copysign(f, -1)
	}
	return f
}

// modulo is Lua's %. The conversion keeps processors from fusing two operations, which
// would give another result.
func modulo(x, y float64) float64 { return x - float64(math.Floor(x/y)*y) }

// arithmetic is an operation on values that may be no numbers; the places are for
// messages.
func (s *State) arithmetic(op opcode, x, y Value, atX, atY int) Value {
	a, ok1 := x.ToNumber()
	b, ok2 := y.ToNumber()
	if ok1 && ok2 {
		return Number(calculate(op, a, b))
	}
	e := eventAdd + event(op-opAdd)
	if op == opUnm {
		e = eventUnm
	}
	how := s.metamethod(x, e)
	if how.n == 0 {
		how = s.metamethod(y, e)
	}
	if how.n != 0 {
		return s.callMeta(how, x, y)
	}
	if ok1 {
		x, atX = y, atY
	}
	s.complain("perform arithmetic on", x, atX)
	return Nil
}

func (s *State) length(v Value, at int) Value {
	switch {
	case v.isTable():
		return Int(v.table().Len())
	case v.isString():
		return Int(len(v.text()))
	}
	if how := s.metamethod(v, eventLen); how.n != 0 {
		return s.callMeta(how, v, Nil)
	}
	s.complain("get length of", v, at)
	return Nil
}

// equals is ==, with metamethods.
func (s *State) equals(x, y Value) bool {
	if equal(x, y) || !x.isTable() || !y.isTable() {
		return equal(x, y)
	}
	how := s.common(x, y, eventEq)
	return how.n != 0 && s.callMeta(how, x, y).True()
}

// common is the metamethod that two values share: others do not compare them.
func (s *State) common(x, y Value, e event) Value {
	how := s.metamethod(x, e)
	if how.n == 0 || !equal(how, s.metamethod(y, e)) {
		return Nil
	}
	return how
}

// less is x < y.
func (s *State) less(x, y Value) bool {
	switch {
	case x.isNumber() && y.isNumber():
		return x.float() < y.float()
	case x.isString() && y.isString():
		return x.text() < y.text()
	}
	if how := s.common(x, y, eventLt); how.n != 0 {
		return s.callMeta(how, x, y).True()
	}
	s.incomparable(x, y)
	return false
}

// atMost is x <= y.
func (s *State) atMost(x, y Value) bool {
	switch {
	case x.isNumber() && y.isNumber():
		return x.float() <= y.float()
	case x.isString() && y.isString():
		return x.text() <= y.text()
	}
	if how := s.common(x, y, eventLe); how.n != 0 {
		return s.callMeta(how, x, y).True()
	}
	if how := s.common(y, x, eventLt); how.n != 0 {
		return !s.callMeta(how, y, x).True()
	}
	s.incomparable(x, y)
	return false
}

func (s *State) incomparable(x, y Value) {
	if x.Type() == y.Type() {
		s.fail("attempt to compare two %s values", x.Type())
	}
	s.fail("attempt to compare %s with %s", x.Type(), y.Type())
}

// concat joins the values from one place of the stack to another.
func (s *State) concat(first, last int) Value {
	size := 0
	for _, v := range s.stack[first : last+1] {
		switch {
		case v.isString():
			size += len(v.text())
		case v.isNumber():
			size += 24
		default:
			return s.concatOdd(first, last)
		}
	}
	s.Make(size)
	s.Pay(size / 16)
	b := make([]byte, 0, size)
	for _, v := range s.stack[first : last+1] {
		if v.isNumber() {
			b = AppendNumber(b, v.float())
			continue
		}
		b = append(b, v.text()...)
	}
	return made(b)
}

// concatOdd joins from right to left where some value is neither string nor number: a
// metamethod may know how.
func (s *State) concatOdd(first, last int) Value {
	right, at := s.stack[last], last
	for i := last - 1; i >= first; i-- {
		left := s.stack[i]
		l, ok1 := left.Text()
		r, ok2 := right.Text()
		if ok1 && ok2 {
			s.Make(len(l) + len(r))
			right, at = String(l+r), -1
			continue
		}
		how := s.metamethod(left, eventConcat)
		if how.n == 0 {
			how = s.metamethod(right, eventConcat)
		}
		if how.n == 0 {
			if ok1 {
				left, i = right, at
			}
			s.complain("concatenate", left, i)
		}
		right, at = s.callMeta(how, left, right), -1
	}
	return right
}
