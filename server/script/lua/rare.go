package lua

// rare does an instruction that execute leaves to it: one that is used little, or whose
// operands are not what they mostly are.
func (s *State) rare(f *frame, i instr) {
	r := s.stack[f.base : f.base+window]
	p := f.fn.proto
	a, b, c := int(i.a()), int(i.b()), int(i.c())
	var v Value // for R[a]
	switch op := i.op(); op {
	case opGetGlobal:
		v = s.index(f.fn.globals.value(), p.constants[i.d()], -1)
	case opSetGlobal:
		s.setIndex(f.fn.globals.value(), p.constants[i.d()], r[a], -1)
		return
	case opGetTable:
		v = s.index(r[b], r[c], f.base+b)
	case opGetField:
		v = s.index(r[b], p.constants[i.d()], f.base+b)
	case opGetInt:
		v = s.index(r[b], Int(i.d()), f.base+b)
	case opSetTable:
		s.setIndex(r[a], r[b], r[c], f.base+a)
		return
	case opSetField:
		s.setIndex(r[a], p.constants[i.d()], r[c], f.base+a)
		return
	case opSetInt:
		s.setIndex(r[a], Int(i.d()), r[c], f.base+a)
		return
	case opSelf:
		object := r[b]
		r[a+1] = object
		v = s.method(object, p.constants[i.d()], p.hashes[i.d()], f.base+b)
	case opAdd, opSub, opMul, opDiv, opMod, opPow:
		v = s.arithmetic(op, r[b], r[c], f.base+b, f.base+c)
	case opAddK, opSubK, opMulK, opDivK, opModK, opPowK:
		v = s.arithmetic(op-opAddK+opAdd, r[b], p.constants[i.d()], f.base+b, -1)
	case opUnm:
		if r[b].isNumber() {
			v = Number(-r[b].float())
		} else {
			v = s.minus(r[b], f.base+b)
		}
	case opLen:
		v = s.length(r[b], f.base+b)
	case opConcat:
		v = s.concat(f.base+b, f.base+c)
	default:
		s.rarer(f, i, r)
		return
	}
	s.stack[f.base+a] = v // r may be the old stack
}

func (s *State) minus(v Value, at int) Value {
	if n, ok := v.ToNumber(); ok {
		return Number(-n)
	}
	return s.arithmetic(opUnm, v, v, at, at)
}

// method looks up what object:name() calls.
func (s *State) method(object, name Value, hash uint32, at int) Value {
	if object.isString() && s.strings != nil {
		if t := s.strings.event(eventIndex).Table(); t != nil {
			if v := t.getHashed(name, hash); v.n != 0 {
				return v
			}
		}
	}
	return s.index(object, name, at)
}

func (s *State) rarer(f *frame, i instr, r []Value) {
	p := f.fn.proto
	a, b, c := int(i.a()), int(i.b()), int(i.c())
	switch i.op() {
	case opEq:
		s.decide(f, i, s.equals(r[a], r[b]))
	case opLt:
		s.decide(f, i, s.less(r[a], r[b]))
	case opLe:
		s.decide(f, i, s.atMost(r[a], r[b]))
	case opLtK:
		s.decide(f, i, s.less(r[a], p.constants[b]))
	case opLeK:
		s.decide(f, i, s.atMost(r[a], p.constants[b]))
	case opGtK:
		s.decide(f, i, s.less(p.constants[b], r[a]))
	case opGeK:
		s.decide(f, i, s.atMost(p.constants[b], r[a]))
	case opForPrep:
		s.forPrep(f, i, r)
	case opSetUpval:
		u := f.fn.upvalues[b]
		s.saveUpvalue(u)
		*u.at = stored(r[a])
	case opClose:
		s.shut(f.base + a)
	case opNewTable:
		if n := i.d()*ElementBytes + b*EntryBytes; n > 0 {
			s.Make(n)
		}
		s.Make(tableBytes)
		r[a] = s.NewTable(i.d(), b).value()
	case opSetList:
		s.setList(r[a].table(), f.base+b, c, i.d())
	case opClosure:
		r[a] = s.closure(f, p.inner[i.d()]).value()
	case opVararg:
		s.varargs(f, a, b-1)
	case opArgTable:
		r[a] = s.argTable(f).value()
	}
}

// tableBytes is what an empty table takes.
const tableBytes = 128

func (s *State) decide(f *frame, i instr, result bool) {
	if result == (i.c() != 0) {
		f.pc += i.d()
	}
}

func (s *State) forPrep(f *frame, i instr, r []Value) {
	a := int(i.a())
	for n, what := range [...]string{"initial value", "limit", "step"} {
		v, ok := r[a+n].ToNumber()
		if !ok {
			s.fail("'for' %s must be a number", what)
		}
		r[a+n] = Number(v)
	}
	r[a] = Number(r[a].float() - r[a+2].float())
	f.pc += i.d()
}

// setList sets the elements of a constructor from index on.
func (s *State) setList(t *Table, from, n, index int) {
	if n == 0 {
		n = s.top - from
	}
	s.saveTable(t) // a coroutine may have yielded inside the constructor
	values := s.stack[from : from+n]
	if len(t.array) == index-1 { // nothing was left out so far
		room := cap(t.array)
		for _, v := range values {
			t.array = append(t.array, stored(v))
		}
		t.trim()
		if cap(t.array) != room {
			s.Make(ElementBytes * cap(t.array))
		}
		return
	}
	for k, v := range values {
		s.SetRaw(t, Int(index+k), v)
	}
}

// closure makes a function of an inner one.
func (s *State) closure(f *frame, p *Proto) *Function {
	s.Make(64 + 64*len(p.upvalues))
	fn := &Function{proto: p, globals: f.fn.globals}
	if len(p.upvalues) == 0 {
		return fn
	}
	fn.upvalues = make([]*upvalue, len(p.upvalues))
	for i, u := range p.upvalues {
		if u.local {
			fn.upvalues[i] = s.catchUpvalue(f.base + int(u.index))
		} else {
			fn.upvalues[i] = f.fn.upvalues[u.index]
		}
	}
	return fn
}

// varargs copies what "..." is to registers from a on: want values, or all.
func (s *State) varargs(f *frame, a, want int) {
	from := f.ret + 1 + f.fn.proto.params
	n := max(f.base-from, 0)
	at := f.base + a
	if want < 0 {
		want = n
		s.reach(at + n + window)
		s.top = at + n
	}
	n = min(n, want)
	copy(s.stack[at:at+n], s.stack[from:from+n])
	clear(s.stack[at+n : at+want])
}

// argTable returns the variable arguments of a function as the table that Lua 5.0 calls arg.
func (s *State) argTable(f *frame) *Table {
	from := f.ret + 1 + f.fn.proto.params
	n := max(f.base-from, 0)
	s.Make(tableBytes)
	t := s.NewTable(0, 1)
	if n > 0 {
		s.setList(t, from, n, 1)
	}
	s.SetRaw(t, String("n"), Int(n))
	return t
}

// replace has the present frame run another function, whose function and arguments lie at
// a place of the stack up to the top: a tail call.
func (s *State) replace(f *frame, fn *Function, at int) {
	s.shut(f.base)
	n := copy(s.stack[f.ret:], s.stack[at:s.top])
	s.top = f.ret + n
	ret, want, fresh, tails := f.ret, f.want, f.fresh, f.tails
	s.pop(f)
	f = s.enter(fn, ret, s.top, want)
	f.fresh, f.tails = fresh, tails+1
}

// forEach asks the iterator of a loop for its next values; false: there are none.
func (s *State) forEach(i instr, base int) bool {
	a, n := base+int(i.a()), int(i.c())
	r := s.stack[a : a+6]
	if fn := r[0].Function(); fn != nil && fn.step != nil {
		if k, v, ok := fn.step(r[1], r[2]); ok {
			if k.n == 0 {
				return false
			}
			r[2], r[3] = k, k
			if n > 1 {
				r[4] = v
				clear(s.stack[a+5 : a+3+n])
			}
			return true
		}
	}
	copy(r[3:], r[:3])
	s.top = a + 6
	s.call(a+3, n)
	if s.stack[a+3].n == 0 {
		return false
	}
	s.stack[a+2] = s.stack[a+3]
	return true
}
