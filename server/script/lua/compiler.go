package lua

import (
	"fmt"

	"github.com/cachedserver/cached/server/script/lua/ast"
)

// Bounds of a function, as Lua has them.
const (
	maxLocals    = 200
	maxUpvalues  = 250
	maxFunctions = 200 // within each other
)

// function is a function that is being compiled. Registers are a stack: variables lie at
// the bottom in the order of their declaration, temporary values above.
type function struct {
	*unit
	proto     *Proto
	parent    *function
	depth     int
	numbers   map[uint64]int // constants
	strings   map[string]int
	captured  map[*variable]int // upvalues
	variables []*variable       // that are in scope
	free      int               // the first register that is not used
	block     *block
	line      int // of what is being compiled
}

// unit is a text that is being compiled.
type unit struct {
	source string
	scope  map[string]*variable // what a name means at this point; variables know what they hide
	levels int
}

// variable is a local variable.
type variable struct {
	name     string
	of       *function
	register int
	note     int // in the proto's names
	caught   bool
	hides    *variable
}

// block is a scope.
type block struct {
	outer     *block
	variables int   // of the function, when it began
	loop      bool  // break ends it
	breaks    []int // jumps to its end
	caught    bool  // a function has caught a variable of it
}

// Compile compiles a text. A function of it is a vararg function without parameters.
func Compile(body []ast.Stmt, source string) (p *Proto, err error) {
	defer catchSyntax(&err)
	u := &unit{source: source, scope: map[string]*variable{}}
	f := u.begin(nil, 0)
	f.proto.vararg = true
	f.body(body)
	return f.proto, nil
}

// Load parses and compiles a text.
func Load(text, source string) (*Proto, error) {
	body, err := Parse(text, source)
	if err != nil {
		return nil, err
	}
	return Compile(body, source)
}

func (u *unit) begin(parent *function, line int) *function {
	f := &function{
		unit: u, parent: parent, line: line, proto: &Proto{source: u.source, defined: line, registers: 2},
		numbers: map[uint64]int{}, strings: map[string]int{}, captured: map[*variable]int{},
	}
	if parent != nil {
		f.depth = parent.depth + 1
	}
	if f.depth >= maxFunctions {
		f.fail("chunk has too many syntax levels")
	}
	return f
}

func (f *function) fail(format string, args ...any) {
	panic(&SyntaxError{fmt.Sprintf("%s:%d: %s", f.source, f.line, fmt.Sprintf(format, args...))})
}

// deeper guards the recursion over the tree: chains such as 1+1+1... nest without end.
func (f *function) deeper() {
	if f.levels++; f.levels > 4*maxLevels {
		f.fail("chunk has too many syntax levels")
	}
}

func (f *function) tooMany(what string, limit int) {
	where := "main function"
	if f.proto.defined > 0 {
		where = fmt.Sprintf("function at line %d", f.proto.defined)
	}
	f.fail("%s has more than %d %s", where, limit, what)
}

// Code.

func (f *function) emit(op opcode, a, b, c, d int) int {
	f.proto.code = append(f.proto.code, pack(op, a, b, c, d))
	f.proto.lines = append(f.proto.lines, int32(f.line))
	return len(f.proto.code) - 1
}

func (f *function) here() int { return len(f.proto.code) }

// land has jumps go to a place.
func (f *function) land(jumps []int, to int) {
	for _, at := range jumps {
		f.proto.code[at] = f.proto.code[at]&0xffffffff | instr(uint32(to-at-1))<<32
	}
}

func (f *function) number(v float64) int {
	n := Number(v)
	i, ok := f.numbers[n.n]
	if !ok {
		i = f.constant(n)
		f.numbers[n.n] = i
	}
	return i
}

func (f *function) string(s string) int {
	i, ok := f.strings[s]
	if !ok {
		i = f.constant(String(s))
		f.strings[s] = i
	}
	return i
}

func (f *function) constant(v Value) int {
	hash := uint32(0)
	if v.isString() {
		hash = hashOf(v)
	}
	f.proto.constants = append(f.proto.constants, v)
	f.proto.hashes = append(f.proto.hashes, hash)
	return len(f.proto.constants) - 1
}

// Registers.

// reserve takes the next registers and returns the first.
func (f *function) reserve(n int) int {
	r := f.free
	f.free += n
	if f.free > maxRegisters {
		f.fail("function or expression too complex")
	}
	f.proto.registers = max(f.proto.registers, f.free+1)
	return r
}

// isVariable tells whether a register belongs to a variable.
func (f *function) isVariable(r int) bool {
	n := len(f.variables)
	return n > 0 && r <= f.variables[n-1].register
}

// Scopes.

func (f *function) open(loop bool) *block {
	f.block = &block{outer: f.block, variables: len(f.variables), loop: loop}
	return f.block
}

// close ends a block; its variables give up their registers.
func (f *function) close() {
	b := f.block
	f.block = b.outer
	if len(f.variables) > b.variables {
		first := f.variables[b.variables].register
		if b.caught {
			f.emit(opClose, first, 0, 0, 0)
		}
		f.free = first
	}
	for i := len(f.variables) - 1; i >= b.variables; i-- {
		v := f.variables[i]
		f.scope[v.name] = v.hides
		f.proto.locals[v.note].to = int32(f.here())
	}
	f.variables = f.variables[:b.variables]
	f.land(b.breaks, f.here())
}

// declare makes variables of registers that hold their values.
func (f *function) declare(first int, names ...string) {
	if len(f.variables)+len(names) > maxLocals {
		f.tooMany("local variables", maxLocals)
	}
	for i, name := range names {
		v := &variable{name: name, of: f, register: first + i, note: len(f.proto.locals), hides: f.scope[name]}
		f.proto.locals = append(f.proto.locals, localName{name: name, register: uint8(first + i), from: int32(f.here())})
		f.variables = append(f.variables, v)
		f.scope[name] = v
	}
}

// upvalue returns where this function keeps a variable of one around it.
func (f *function) upvalue(v *variable) int {
	if i, ok := f.captured[v]; ok {
		return i
	}
	from := upvalueSource{name: v.name}
	if from.local = v.of == f.parent; from.local {
		from.index = uint8(v.register)
		f.parent.catch(v)
	} else {
		from.index = uint8(f.parent.upvalue(v))
	}
	if len(f.proto.upvalues) == maxUpvalues {
		f.tooMany("upvalues", maxUpvalues)
	}
	f.proto.upvalues = append(f.proto.upvalues, from)
	f.captured[v] = len(f.proto.upvalues) - 1
	return len(f.proto.upvalues) - 1
}

// catch notes that a variable outlives its block.
func (f *function) catch(v *variable) {
	if v.caught {
		return
	}
	v.caught = true
	b := f.block
	for b.variables > 0 && f.variables[b.variables-1].register >= v.register {
		b = b.outer
	}
	b.caught = true
}

// body compiles a function's statements.
func (f *function) body(body []ast.Stmt) {
	f.open(false)
	f.statements(body)
	f.emit(opReturn, 0, 1, 0, 0)
	f.close()
}

// closure compiles an inner function and has r hold it.
func (f *function) closure(e *ast.Function, r int) {
	g := f.begin(f, e.Line())
	g.proto.vararg, g.proto.params = e.Vararg, len(e.Params)
	g.open(false)
	g.declare(g.reserve(len(e.Params)), e.Params...)
	if e.Vararg { // Redis builds Lua with LUA_COMPAT_VARARG
		arg := g.reserve(1)
		if e.Dots {
			g.emit(opLoadNil, arg, arg, 0, 0)
		} else {
			g.emit(opArgTable, arg, 0, 0, 0)
		}
		g.declare(arg, "arg")
	}
	g.statements(e.Body)
	g.line = e.End
	g.emit(opReturn, 0, 1, 0, 0)
	g.close()
	f.proto.inner = append(f.proto.inner, g.proto)
	f.emit(opClosure, r, 0, 0, len(f.proto.inner)-1)
}
