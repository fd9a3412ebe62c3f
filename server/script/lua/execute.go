package lua

import "math"

// execute runs the function of the present frame, and those that it calls, until it
// returns. It is one loop over one switch, long as it is: a call for each instruction
// would cost more than most of them. What is rare, or may call something else, is done by
// functions that are given the instruction; they may move the stack, so registers are
// taken anew behind them.
//
// It tells whether the function returned: a coroutine may yield instead.
func (s *State) execute() (returned bool) {
	f := s.frame
	w := s.world
restart:
	code, constants, hashes := f.fn.proto.code, f.fn.proto.constants, f.fn.proto.hashes
	pc, base := f.pc, f.base
	r := (*[window]Value)(s.stack[base:])
	for {
		i := code[pc]
		pc++
		switch i.op() {
		case opMove:
			if v := &r[i.b()]; v.n >= firstNumber {
				r[i.a()].n = v.n
			} else {
				r[i.a()] = *v
			}
			continue
		case opLoadK:
			r[i.a()] = constants[i.d()]
			continue
		case opLoadNil:
			for a := int(i.a()); a <= int(i.b()); a++ {
				r[a&(window-1)] = Nil
			}
			continue
		case opLoadBool:
			r[i.a()].n = bitsFalse + uint64(i.b())
			continue
		case opGetUpval:
			r[i.a()] = *f.fn.upvalues[i.b()].at
			continue
		case opSetUpval:
			if u := f.fn.upvalues[i.b()]; u.saved >= s.epoch {
				*u.at = stored(r[i.a()])
				continue
			}
		case opGetGlobal:
			if v := f.fn.globals.getHashed(constants[i.d()], hashes[i.d()]); v.n != 0 {
				r[i.a()] = v
				continue
			}
		case opGetField:
			if v := &r[i.b()]; v.n == tagTable {
				t := v.table()
				if e := t.getHashed(constants[i.d()], hashes[i.d()]); e.n != 0 || t.meta == nil {
					r[i.a()] = e
					continue
				}
			}
		case opGetInt:
			if v := &r[i.b()]; v.n == tagTable {
				t := v.table()
				if d := i.d() - 1; d < len(t.array) && t.array[d].n != 0 {
					r[i.a()] = t.array[d]
					continue
				}
			}
		case opGetTable:
			if v, k := &r[i.b()], &r[i.c()]; v.n == tagTable {
				t := v.table()
				if k.n >= firstNumber {
					if at := t.position(*k); at >= 0 && t.array[at].n != 0 {
						r[i.a()] = t.array[at]
						continue
					}
				}
				if e := t.Get(*k); e.n != 0 || t.meta == nil {
					r[i.a()] = e
					continue
				}
			}
		case opSetField:
			if v := &r[i.a()]; v.n == tagTable {
				if t := v.table(); t.meta == nil && !t.readOnly && t.saved >= s.epoch {
					room := cap(t.entries)
					t.setHashed(constants[i.d()], r[i.c()], hashes[i.d()])
					if cap(t.entries) != room {
						f.pc = pc
						s.Make(EntryBytes * cap(t.entries))
					}
					continue
				}
			}
		case opSetTable:
			if v, k := &r[i.a()], &r[i.b()]; v.n == tagTable && k.n >= firstNumber {
				t := v.table()
				if at := t.position(*k); at >= 0 && r[i.c()].n != 0 && !t.readOnly && t.saved >= s.epoch {
					t.array[at] = stored(r[i.c()])
					continue
				}
			}
		case opAdd:
			if x, y := &r[i.b()], &r[i.c()]; x.n >= firstNumber && y.n >= firstNumber {
				r[i.a()].n = ^math.Float64bits(x.float() + y.float())
				continue
			}
		case opSub:
			if x, y := &r[i.b()], &r[i.c()]; x.n >= firstNumber && y.n >= firstNumber {
				r[i.a()].n = ^math.Float64bits(x.float() - y.float())
				continue
			}
		case opMul:
			if x, y := &r[i.b()], &r[i.c()]; x.n >= firstNumber && y.n >= firstNumber {
				r[i.a()].n = ^math.Float64bits(x.float() * y.float())
				continue
			}
		case opDiv:
			if x, y := &r[i.b()], &r[i.c()]; x.n >= firstNumber && y.n >= firstNumber {
				r[i.a()].n = ^math.Float64bits(x.float() / y.float())
				continue
			}
		case opAddK:
			if x := &r[i.b()]; x.n >= firstNumber {
				r[i.a()].n = ^math.Float64bits(x.float() + constants[i.d()].float())
				continue
			}
		case opSubK:
			if x := &r[i.b()]; x.n >= firstNumber {
				r[i.a()].n = ^math.Float64bits(x.float() - constants[i.d()].float())
				continue
			}
		case opMulK:
			if x := &r[i.b()]; x.n >= firstNumber {
				r[i.a()].n = ^math.Float64bits(x.float() * constants[i.d()].float())
				continue
			}
		case opDivK:
			if x := &r[i.b()]; x.n >= firstNumber {
				r[i.a()].n = ^math.Float64bits(x.float() / constants[i.d()].float())
				continue
			}
		case opModK:
			if x := &r[i.b()]; x.n >= firstNumber {
				r[i.a()].n = ^math.Float64bits(modulo(x.float(), constants[i.d()].float()))
				continue
			}
		case opNot:
			if r[i.b()].True() {
				r[i.a()].n = bitsFalse
			} else {
				r[i.a()].n = bitsTrue
			}
			continue
		case opLen:
			if v := &r[i.b()]; v.n == tagTable {
				r[i.a()].n = ^math.Float64bits(float64(len(v.table().array)))
				continue
			}
		case opJump:
			pc += i.d()
			if i.d() < 0 {
				if w.steps += int64(i.d()); w.steps < 0 {
					f.pc = pc
					s.askSteps()
				}
			}
			continue
		case opTest:
			if r[i.a()].True() == (i.c() != 0) {
				pc += i.d()
			}
			continue
		case opTestSet:
			if r[i.b()].True() == (i.c() != 0) {
				r[i.a()] = r[i.b()]
				pc += i.d()
			}
			continue
		case opEq:
			x, y := &r[i.a()], &r[i.b()]
			if x.n == tagTable && y.n == tagTable && x.p != y.p && x.table().meta != nil {
				break
			}
			if equal(*x, *y) == (i.c() != 0) {
				pc += i.d()
			}
			continue
		case opEqK:
			if equal(r[i.a()], constants[i.b()]) == (i.c() != 0) {
				pc += i.d()
			}
			continue
		case opLt:
			if x, y := &r[i.a()], &r[i.b()]; x.n >= firstNumber && y.n >= firstNumber {
				if (x.float() < y.float()) == (i.c() != 0) {
					pc += i.d()
				}
				continue
			}
		case opLe:
			if x, y := &r[i.a()], &r[i.b()]; x.n >= firstNumber && y.n >= firstNumber {
				if (x.float() <= y.float()) == (i.c() != 0) {
					pc += i.d()
				}
				continue
			}
		case opLtK:
			if x := &r[i.a()]; x.n >= firstNumber {
				if (x.float() < constants[i.b()].float()) == (i.c() != 0) {
					pc += i.d()
				}
				continue
			}
		case opLeK:
			if x := &r[i.a()]; x.n >= firstNumber {
				if (x.float() <= constants[i.b()].float()) == (i.c() != 0) {
					pc += i.d()
				}
				continue
			}
		case opGtK:
			if x := &r[i.a()]; x.n >= firstNumber {
				if (x.float() > constants[i.b()].float()) == (i.c() != 0) {
					pc += i.d()
				}
				continue
			}
		case opGeK:
			if x := &r[i.a()]; x.n >= firstNumber {
				if (x.float() >= constants[i.b()].float()) == (i.c() != 0) {
					pc += i.d()
				}
				continue
			}
		case opForLoop:
			a := i.a()
			at, limit, step := r[a].float(), r[a+1].float(), r[a+2].float()
			if at += step; step > 0 && at <= limit || step <= 0 && limit <= at {
				r[a].n = ^math.Float64bits(at)
				r[a+3].n = r[a].n
				pc += i.d()
				if w.steps += int64(i.d()); w.steps < 0 {
					f.pc = pc
					s.askSteps()
				}
			}
			continue
		case opForEach:
			f.pc = pc
			if s.forEach(i, base) {
				pc += i.d()
				if w.steps += int64(i.d()); w.steps < 0 {
					f.pc = pc
					s.askSteps()
				}
			}
			r = (*[window]Value)(s.stack[base:])
			continue
		case opCall, opTailCall:
			f.pc = pc
			at := base + int(i.a())
			if i.b() != 0 {
				s.top = at + int(i.b())
			}
			var fn *Function
			if v := &r[i.a()]; v.n == tagFunction {
				fn = v.function()
			} else {
				fn = s.callable(at)
			}
			if fn.proto != nil {
				if i.op() == opTailCall {
					s.replace(f, fn, at)
				} else {
					f = s.enter(fn, at, s.top, int(i.c())-1)
				}
				goto restart
			}
			n := s.callNative(fn, at, s.top)
			if n < 0 {
				return false
			}
			if n == 1 && i.c() == 2 {
				s.stack[at] = s.stack[s.top-1]
			} else {
				s.settle(at, n, int(i.c())-1)
			}
			r = (*[window]Value)(s.stack[base:])
			continue
		case opReturn:
			if len(s.open) > 0 {
				s.shut(base)
			}
			n := int(i.b()) - 1
			if n == 1 && f.want == 1 {
				s.stack[f.ret] = r[i.a()]
			} else {
				if n >= 0 {
					s.top = base + int(i.a()) + n
				} else {
					n = s.top - base - int(i.a())
				}
				s.settle(f.ret, n, f.want)
			}
			s.pop(f)
			if f.fresh {
				return true
			}
			f = f.prev
			goto restart
		}
		f.pc = pc
		s.rare(f, i)
		pc = f.pc
		r = (*[window]Value)(s.stack[base:])
	}
}
