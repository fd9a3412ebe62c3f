package lua

// Native is a function of the host's. Its arguments are State.Arg(1) and so on; it pushes
// its results and returns how many they are.
type Native func(*State) int

// Function is a function of Lua or of the host's.
type Function struct {
	proto    *Proto // nil: native
	upvalues []*upvalue
	globals  *Table
	native   Native
	step     stepper
}

// stepper is what an iterator does in a loop, without a call: the next key and value; ok
// is false if it must be called after all.
type stepper func(state, control Value) (k, v Value, ok bool)

// upvalue is a variable that functions share with the one that declared it. It points
// into the stack until that ends, then to its own place.
type upvalue struct {
	at    *Value
	own   Value
	index int // in the stack
	saved epoch
}

// frame is a call that has not returned.
type frame struct {
	fn    *Function
	pc    int // the next instruction, where another call or an error may look
	base  int // R[0], or a native function's first argument
	ret   int // where the function lies and its results go
	want  int // how many results the caller wants; below 0: all, up to the top
	fresh bool
	tails int // calls that gave their frame to this one

	prev, next *frame // next is kept to be used again
}

// Bounds of a State.
const (
	maxStack  = 1 << 20
	maxCalls  = 20000 // functions of Lua within each other, as in Lua
	maxNest   = 200   // calls through native functions and metamethods, as in Lua
	window    = 256   // registers that a frame may reach
	firstSize = 2 * window
)

// world is what the threads of a State share.
type world struct {
	steps int64 // that may be made until the meter is asked again
	bytes int64
	meter Meter
	ended error // why the run is over; nothing catches it
	nest  int

	globals *Table
	strings *Table // metatable of strings
	longest int    // string that may be made
	given   int64  // steps and bytes that the meter gave last
	room    int64
	made    int64 // bytes, until then

	undoLog
}

// Meter decides how long a run goes on. An error ends it.
type Meter interface {
	// Steps takes what was spent of the steps that it gave before, and gives more.
	Steps(spent int64) (more int64, err error)
	// Bytes does so for bytes that were made.
	Bytes(spent int64) (more int64, err error)
}

// State is a thread of Lua: the main one, or a coroutine.
type State struct {
	*world
	stack []Value
	base  int // first argument of the native function that runs
	top   int // behind its last value
	used  int // how much of the stack may hold pointers
	frame *frame
	calls int // frames
	spare int // frames that one who handles an error may use above maxCalls
	runs  int // nested runs of the interpreter in this thread
	open  []*upvalue

	co *coroutine // nil in the main thread
}

// NewState returns a state whose functions see globals.
func NewState(globals *Table) *State {
	s := newThread(&world{globals: globals})
	s.Begin(nil, maxText)
	return s
}

func newThread(w *world) *State {
	return &State{world: w, stack: make([]Value, firstSize), frame: &frame{}}
}

// maxText is how long strings may be if nobody says otherwise.
const maxText = 1 << 30

// Begin readies a state for a run that m bounds; nil: nothing does. Strings may become as
// long as longest.
func (s *State) Begin(m Meter, longest int) {
	s.meter, s.ended, s.nest, s.longest = m, nil, 0, longest
	s.steps, s.bytes, s.given, s.room, s.made = 0, 0, 0, 0, 0
}

// End drops what a run has left on the stack, after an error as well.
func (s *State) End() {
	s.shut(0)
	clear(s.stack[:max(s.used, s.top)])
	s.top, s.base, s.used, s.calls, s.runs = 0, 0, 0, 0, 0
	for s.frame.prev != nil {
		s.frame = s.frame.prev
	}
	if len(s.stack) > 16*window {
		s.stack = make([]Value, firstSize)
		s.frame.next = nil
	}
}

// Ended is why the run is over, or nil.
func (s *State) Ended() error { return s.ended }

// Stop ends the run.
func (s *State) Stop(why error) {
	s.ended = why
	panic(&Error{Value: String(why.Error())})
}

// Pay counts steps that a native function makes. It does not return if they are too many.
func (s *State) Pay(steps int) {
	if s.steps -= int64(steps); s.steps < 0 {
		s.askSteps()
	}
}

// Make counts bytes that a native function is about to make.
func (s *State) Make(bytes int) {
	if s.bytes -= int64(bytes); s.bytes < 0 {
		s.askBytes()
	}
}

func (s *State) askSteps() {
	if s.ended == nil && s.meter != nil {
		s.given, s.ended = s.meter.Steps(s.given - s.steps)
	} else if s.meter == nil {
		s.given = 1 << 40
	}
	s.steps = s.given
	s.check()
}

func (s *State) askBytes() {
	s.made += s.room - s.bytes
	if s.ended == nil && s.meter != nil {
		s.room, s.ended = s.meter.Bytes(s.room - s.bytes)
	} else if s.meter == nil {
		s.room = 1 << 40
	}
	s.bytes = s.room
	s.check()
}

func (s *State) check() {
	if s.ended != nil {
		s.steps, s.bytes = -1, -1
		panic(&Error{Value: String(s.ended.Error())})
	}
}

// SetGlobals has functions that are loaded from now on see other globals.
func (s *State) SetGlobals(t *Table) { s.globals = t }

// NewFunction returns a native function.
func NewFunction(f Native) *Function { return &Function{native: f} }

// Bind makes a function of compiled code that sees globals.
func Bind(p *Proto, globals *Table) *Function { return &Function{proto: p, globals: globals} }

// reach has the stack be as long as n. Whoever holds a part of it must take it anew.
func (s *State) reach(n int) {
	if n <= len(s.stack) {
		return
	}
	if n > maxStack {
		s.fail("stack overflow")
	}
	old := s.stack
	s.stack = make([]Value, max(2*len(old), n+window))
	copy(s.stack, old)
	for _, u := range s.open {
		u.at = &s.stack[u.index]
	}
}

// enter begins a call of a function of Lua that lies at a place of the stack, with its
// arguments behind it up to top.
func (s *State) enter(fn *Function, at, top, want int) *frame {
	p := fn.proto
	base, have := at+1, top-at-1
	if p.vararg {
		base = top
	}
	s.reach(base + window + p.params)
	if p.vararg {
		for i := range p.params { // they move behind the others
			s.stack[base+i] = Nil
			if i < have {
				s.stack[base+i], s.stack[at+1+i] = s.stack[at+1+i], Nil
			}
		}
	} else {
		for i := have; i < p.params; i++ {
			s.stack[base+i] = Nil
		}
	}
	f := s.push()
	f.fn, f.pc, f.base, f.ret, f.want = fn, 0, base, at, want
	s.used = max(s.used, base+p.registers)
	if s.steps -= int64(len(p.code)>>3 + 1); s.steps < 0 {
		s.askSteps()
	}
	return f
}

func (s *State) push() *frame {
	f := s.frame.next
	if f == nil {
		f = &frame{prev: s.frame}
		s.frame.next = f
	}
	if s.calls >= maxCalls+s.spare {
		s.fail("stack overflow")
	}
	s.calls++
	f.fresh, f.tails = false, 0
	s.frame = f
	return f
}

func (s *State) pop(f *frame) {
	s.frame = f.prev
	s.calls--
}

// callNative runs a native function that lies at a place of the stack. Its results are
// the n below the top. n is below 0 if it yields.
func (s *State) callNative(fn *Function, at, top int) (n int) {
	f := s.push()
	f.fn, f.base, f.ret = fn, at+1, at
	base := s.base
	s.base, s.top = at+1, top
	n = fn.native(s)
	s.base = base
	s.used = max(s.used, s.top)
	s.pop(f)
	return n
}

// DiscardsResults reports whether the running native function was called as a statement.
func (s *State) DiscardsResults() bool {
	caller := s.frame.prev
	if caller == nil || caller.fn == nil || caller.fn.proto == nil || caller.pc == 0 {
		return false
	}
	i := caller.fn.proto.code[caller.pc-1]
	return i.op() == opCall && i.c() == 1 && caller.base+int(i.a()) == s.frame.ret
}

// settle moves the n results below the top to where the caller wants them.
func (s *State) settle(at, n, want int) {
	from := s.top - n
	if want < 0 {
		copy(s.stack[at:], s.stack[from:s.top])
		s.top = at + n
		return
	}
	s.reach(at + want)
	n = min(n, want)
	copy(s.stack[at:at+n], s.stack[from:from+n])
	clear(s.stack[at+n : at+want])
	s.top = at + want
}

// call calls what lies at a place of the stack with the arguments behind it up to the
// top, and leaves the results there.
func (s *State) call(at, want int) {
	if s.nest++; s.nest >= maxNest {
		if s.nest == maxNest {
			s.fail("C stack overflow")
		} else if s.nest >= maxNest+maxNest/8 { // while that is being handled
			panic(&Error{Value: String(textInHandling)})
		}
	}
	s.runs++
	fn := s.callable(at)
	if fn.proto == nil {
		n := s.callNative(fn, at, s.top)
		s.settle(at, n, want)
	} else {
		f := s.enter(fn, at, s.top, want)
		f.fresh = true
		base := s.base
		s.execute()
		s.base = base
		if want >= 0 {
			s.top = at + want
		}
	}
	s.runs--
	s.nest--
}

// callable is the function at a place of the stack. What is none but has a __call gives
// that, and becomes its first argument.
func (s *State) callable(at int) *Function {
	v := s.stack[at]
	if v.isFunction() {
		return v.function()
	}
	how := s.metamethod(v, eventCall)
	if !how.isFunction() {
		s.complain("call", v, at)
	}
	s.reach(s.top + 1)
	copy(s.stack[at+1:s.top+1], s.stack[at:s.top])
	s.top++
	s.stack[at] = how
	return how.function()
}

// Call calls the function below nargs arguments on the top of the stack, and puts its
// results in their place: want of them, or all if it is below 0.
func (s *State) Call(nargs, want int) { s.call(s.top-nargs-1, want) }

// catchUpvalue returns the upvalue of a register; functions share it.
func (s *State) catchUpvalue(index int) *upvalue {
	i := len(s.open)
	for ; i > 0 && s.open[i-1].index >= index; i-- {
		if s.open[i-1].index == index {
			return s.open[i-1]
		}
	}
	u := &upvalue{at: &s.stack[index], index: index, saved: s.epoch}
	s.open = append(s.open, nil)
	copy(s.open[i+1:], s.open[i:])
	s.open[i] = u
	return u
}

// shut gives upvalues from a place of the stack on places of their own.
func (s *State) shut(from int) {
	n := len(s.open)
	for ; n > 0 && s.open[n-1].index >= from; n-- {
		u := s.open[n-1]
		u.own = stored(*u.at)
		u.at = &u.own
		s.open[n-1] = nil
	}
	s.open = s.open[:n]
}
