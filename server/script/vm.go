package script

import (
	"strconv"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/script/lua"
)

// VM is one Lua state with Redis's libraries. It runs one script at a time and
// keeps nothing from one to the next but compiled functions.
type VM struct {
	L     *lua.State
	table *command.Table

	globals *lua.Table // sealed, as all that it holds

	budget budget
	run    *Run // the present one
	rand   command.Rand
	resp   int // protocol in which commands answer the script

	out        protocol.Writer // takes a command's reply
	keys, argv *lua.Table      // KEYS and ARGV, to be used again
	texts      []byte          // see text

	args   [][]byte // scratch: a command's arguments
	flat   []byte   // their bytes
	ends   []int
	shared bool // args has pointed into a Lua string, which it would keep alive

	json jsonOptions
	null lua.Value  // cjson.null
	list *lua.Table // metatable of arrays that cjson decodes, if a script asks for it
	fns  map[*Script]*lua.Function

	// Functions: what libraries see, those that are loaded here, and the one that
	// is being loaded.
	libraryEnv, loadAPI, functionAPI *lua.Table
	libraries                        map[*Library]*library
	loading                          *library
	update                           uint64 // of the registry, as libraries are
}

const (
	// maxFns bounds the compiled functions that a VM keeps at hand.
	maxFns = 1024
	// maxScratch bounds what a large command leaves behind.
	maxScratch = 64 << 10
)

// newVM makes a state with all libraries.
func newVM(table *command.Table, version string) *VM {
	vm := &VM{table: table, fns: map[*Script]*lua.Function{}}
	vm.furnish(version)
	return vm
}

// begin makes the VM ready for a run.
func (vm *VM) begin(r *Run) {
	r.Limits, r.timedOut = r.Limits.full(), false
	vm.run, vm.resp = r, 2
	vm.rand = command.NewRand(r.Seed)
	vm.budget.begin(r)
	vm.L.Begin(&vm.budget, r.Limits.Text)
	if r.function {
		vm.L.SetGlobals(vm.libraryEnv)
	} else {
		vm.L.SetGlobals(vm.globals)
	}
}

// end lets go of what belonged to the run.
func (vm *VM) end() {
	vm.budget.end()
	vm.L.End()
	vm.run, vm.budget.run = nil, nil
	if vm.keys != nil && !vm.keys.Reset() {
		vm.keys = nil
		vm.globals.SetString("KEYS", lua.Nil) // an idle state would keep the arguments alive
	}
	if vm.argv != nil && !vm.argv.Reset() {
		vm.argv = nil
		vm.globals.SetString("ARGV", lua.Nil)
	}
	vm.texts = vm.texts[:0]
	if cap(vm.flat) > maxScratch {
		vm.flat = nil
	}
	if cap(vm.args) > maxScratch/64 || vm.shared {
		vm.args, vm.ends, vm.shared = nil, nil, false
	}
}

// Short strings that a run is given lie together in a buffer that the next run uses
// again: nothing that a script has is left when it ends. A function's library may keep
// what it likes, so that its strings get memory of their own.
const (
	textsSize = 4 << 10
	shortText = 256
)

// text is a string with a copy of b.
func (vm *VM) text(b []byte) lua.Value {
	if vm.run.function || len(b) > shortText {
		return lua.String(string(b))
	}
	if len(vm.texts)+len(b) > cap(vm.texts) {
		vm.texts = make([]byte, 0, textsSize) // strings hold on to the old one
	}
	from := len(vm.texts)
	vm.texts = append(vm.texts, b...)
	return lua.Borrow(vm.texts[from:])
}

// call runs a function and writes what it returned. False: it failed, and why is in the
// failure.
func (vm *VM) call(fn *lua.Function, out *protocol.Writer, args ...lua.Value) (failure, bool) {
	err := vm.L.Protect(func() {
		vm.L.Push(lua.Of(fn))
		for _, a := range args {
			vm.L.Push(a)
		}
		vm.L.Call(len(args), 1)
		vm.reply(out, vm.L.Pop())
	})
	if err != nil {
		return failureOf(err), false
	}
	return failure{}, true
}

// keptArgument is the length from which a library with variables shares a stable argument instead of copying it.
const keptArgument = 1 << 20

// strings makes a Lua array of arguments, in a table used before if there is one.
func (vm *VM) strings(t *lua.Table, args [][]byte) *lua.Table {
	if t == nil {
		t = vm.L.NewTable(max(len(args), 4), 0)
	}
	for i, a := range args {
		if !vm.run.stateful && len(a) > shortText {
			t.SetInt(i+1, lua.Borrow(a))
		} else if vm.run.StableArgs && len(a) >= keptArgument {
			bufpool.Detach(a) // a variable may keep it
			t.SetInt(i+1, lua.Borrow(a))
		} else {
			t.SetInt(i+1, vm.text(a))
		}
	}
	return t
}

// raise ends the running Go function with Redis's form of an error: a table that
// tells where it was raised.
func (vm *VM) raise(l *lua.State, text string) int {
	t := l.NewTable(0, 4)
	t.SetString("err", lua.String(text))
	if line, _ := l.Line(); line > 0 {
		t.SetString("line", lua.String(strconv.Itoa(line)))
		t.SetString("source", lua.String("@"+vm.source()))
	}
	l.Raise(lua.Of(t))
	return 0
}

// source names the kind of text that runs.
func (vm *VM) source() string {
	if vm.run != nil && vm.run.function {
		return functionSource
	}
	return scriptSource
}
