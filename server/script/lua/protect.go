package lua

// Protect runs f and returns the error that it raised, or nil. The stack is then as it
// was. The end of a run is not caught but by the outermost call.
func (s *State) Protect(f func()) (err *Error) { return s.protect(f, nil) }

// protect has handle look at an error before the calls that led to it are given up.
func (s *State) protect(f func(), handle func(*Error)) (err *Error) {
	frame, base, top, calls, runs, nest := s.frame, s.base, s.top, s.calls, s.runs, s.nest
	defer func() {
		r := recover()
		if r == nil {
			return
		}
		e, ok := r.(*Error)
		if !ok {
			panic(r)
		}
		if handle != nil && s.ended == nil {
			s.spare = maxSpare
			handle(e)
			s.spare = 0
		}
		s.shut(top)
		s.frame, s.base, s.top, s.calls, s.runs, s.nest = frame, base, top, calls, runs, nest
		if s.ended != nil && calls > 0 {
			panic(e)
		}
		err = e
	}()
	f()
	return nil
}

const maxSpare = 200

// coroutine is what a thread has that is not the main one.
type coroutine struct {
	status string
	began  bool
	values int // below the top that it yields
	saved  epoch
}

const (
	suspended = "suspended"
	running   = "running"
	normal    = "normal" // it has resumed another
	dead      = "dead"
)

// threadBytes is what a coroutine takes.
const threadBytes = firstSize*16 + 512

func (s *State) newCoroutine(fn Value) *State {
	s.Make(threadBytes)
	t := newThread(s.world)
	t.co = &coroutine{status: suspended, saved: s.epoch}
	t.stack[0], t.top = fn, 1
	return t
}

// resume runs a coroutine with the n values below the top as arguments, until it yields
// or ends. What it gives is left on the top, n values; else an error is returned.
func (s *State) resume(t *State, n int) (given int, err *Error) {
	if t.co == nil || t.co.status != suspended {
		what := running
		if t.co != nil {
			what = t.co.status
		}
		return 0, &Error{Value: String("cannot resume " + what + " coroutine")}
	}
	if s.nest >= maxNest {
		return 0, &Error{Value: String("C stack overflow")}
	}
	s.saveCoroutine(t)
	t.reach(t.top + n + window)
	copy(t.stack[t.top:], s.stack[s.top-n:s.top])
	t.top += n
	if s.co != nil {
		s.co.status = normal
	}
	t.co.status = running
	nest := s.nest
	s.nest++
	defer func() { // also when the run ends
		s.nest = nest
		if s.co != nil {
			s.co.status = running
		}
	}()
	if err = t.protect(func() { t.advance(n) }, nil); err != nil {
		t.co.status = dead
		if s.ended != nil {
			panic(err)
		}
		return 0, err
	}
	given = t.co.values
	s.reach(s.top + given + window)
	copy(s.stack[s.top:], t.stack[t.top-given:t.top])
	s.top += given
	t.top -= given
	return given, nil
}

// advance runs a coroutine until it yields or ends; n arguments are on its top.
func (t *State) advance(n int) {
	returned := true
	switch f := t.frame; {
	case !t.co.began:
		t.co.began = true
		fn := t.callable(0)
		if fn.proto == nil {
			t.settle(0, t.callNative(fn, 0, t.top), -1)
			break
		}
		t.enter(fn, 0, t.top, -1).fresh = true
		returned = t.execute()
	case f.fn != nil: // what it is given are the results of yield
		i := f.fn.proto.code[f.pc-1]
		t.settle(f.base+int(i.a()), n, int(i.c())-1)
		returned = t.execute()
	}
	if returned {
		t.co.status, t.co.values = dead, t.top
		return
	}
	t.co.status = suspended
}

// yield is coroutine.yield. A coroutine yields in functions of Lua alone: below a native
// function or a metamethod there is nothing to come back to.
func (s *State) yield() int {
	if s.co == nil || s.runs > 0 || s.frame.prev.fn == nil {
		s.fail("attempt to yield across metamethod/C-call boundary")
	}
	s.co.values = s.Top()
	return -1
}
