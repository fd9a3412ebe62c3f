package script

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/script/lua"
)

// Library is a text that registers functions. It never changes.
type Library struct {
	Name      string // with its namespace, as in "shop/mylib"
	Namespace string
	Code      string
	Functions []*Function // by name

	proto *lua.Proto
	shape Shape
}

// Function is what FCALL runs.
type Function struct {
	Name        string
	Description string
	Described   bool
	Flags       Flags

	Undeclared atomic.Bool // it was seen to touch keys that it did not name
	// Overdraws is set by the host once a run has exceeded the margin of a quota and could not be rolled back.
	Overdraws atomic.Bool
	// WasBrief is set by the host if the last run that it timed was short.
	WasBrief atomic.Bool
	// Prefetch is set by the host once a run has read a declared key from another node.
	Prefetch atomic.Bool

	lib *Library
}

// key returns the name by which FCALL finds the function, in lower case.
func (f *Function) key() string { return strings.ToLower(qualify(f.lib.Namespace, f.Name)) }

// registry holds the libraries. Readers take the set that is there; writers put
// another in its place.
type registry struct {
	mu     sync.RWMutex
	libs   map[string]*Library  // guarded by mu, as is the rest
	funcs  map[string]*Function // of all libraries, by their keys
	update uint64               // counts changes, so that states drop what is gone
}

// Mode says what a library may replace.
type Mode uint8

const (
	Append  Mode = iota // nothing
	Replace             // one of its name
	Ensure              // a library with the same code, so that a repeated load succeeds

	restoring Mode = 1 << 7 // flag: errors use FUNCTION RESTORE's wording
)

// permits reports whether lib may be added when old, which may be nil, has its name.
func (m Mode) permits(old, lib *Library) bool {
	m &^= restoring
	return old == nil || m == Replace || m == Ensure && old.Code == lib.Code
}

// Define compiles a library, runs it to learn its functions, and adds it.
func (it *Interpreter) Define(code string, mode Mode) (name string, err error) {
	r := &it.funcs
	if err := r.taken(code, mode); err != nil {
		return "", err
	}
	lib, err := it.prepare(code)
	if err != nil {
		return "", err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.collides(lib, mode); err != nil {
		return "", err
	}
	r.put(lib)
	return lib.Name, nil
}

// taken says that there is a library of the name already, which is seen before the code
// is looked at.
func (r *registry) taken(code string, mode Mode) error {
	lib, _, err := metadata(code)
	if err != nil || mode == Replace {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !mode.permits(r.libs[lib.Name], lib) {
		return protocol.Errorf(textLibraryExists, lib.Name)
	}
	return nil
}

// prepare compiles a library and learns its functions.
func (it *Interpreter) prepare(code string) (*Library, error) {
	lib, body, err := metadata(code)
	if err != nil {
		return nil, err
	}
	if lib.proto, lib.shape, err = compile(body, functionSource, surveyLibrary, it.table); err != nil {
		return nil, protocol.Errorf(textCompileLibrary, err)
	}
	vm := it.take()
	defer it.giveBack(vm)
	loaded, text := vm.loadLibrary(lib)
	if text != "" {
		return nil, protocol.Errorf(textRegister, text)
	}
	if len(loaded.infos) == 0 {
		return nil, protocol.Error(textNoFunctions)
	}
	lib.Functions = loaded.infos
	for _, f := range lib.Functions {
		f.lib = lib
	}
	slices.SortFunc(lib.Functions, func(a, b *Function) int { return strings.Compare(a.Name, b.Name) })
	return lib, nil
}

// collides says why a library cannot be added. Called with mu held.
func (r *registry) collides(lib *Library, mode Mode) error {
	if !mode.permits(r.libs[lib.Name], lib) {
		if mode&restoring != 0 {
			return protocol.Errorf(textRestoreExists, lib.Name)
		}
		return protocol.Errorf(textLibraryExists, lib.Name)
	}
	for _, f := range lib.Functions {
		if other := r.funcs[f.key()]; other != nil && other.lib.Name != lib.Name {
			return protocol.Errorf(textFunctionExists, f.Name)
		}
	}
	return nil
}

// put adds a library, in the place of one of its name. Called with mu held.
func (r *registry) put(lib *Library) {
	if r.libs == nil {
		r.libs, r.funcs = map[string]*Library{}, map[string]*Function{}
	}
	r.drop(lib.Name)
	r.libs[lib.Name] = lib
	for _, f := range lib.Functions {
		r.funcs[f.key()] = f
	}
	r.update++
}

// drop removes a library. Called with mu held.
func (r *registry) drop(name string) bool {
	old := r.libs[name]
	if old == nil {
		return false
	}
	delete(r.libs, name)
	for _, f := range old.Functions {
		delete(r.funcs, f.key())
	}
	r.update++
	return true
}

// UndefineAll removes all libraries.
func (it *Interpreter) UndefineAll() {
	r := &it.funcs
	r.mu.Lock()
	defer r.mu.Unlock()
	r.libs, r.funcs = nil, nil
	r.update++
}

// PlanOne tells the name of a library that Define would take, and changes nothing.
func (it *Interpreter) PlanOne(code string, mode Mode) (name string, err error) {
	if err := it.funcs.taken(code, mode); err != nil {
		return "", err
	}
	names, err := it.plans([]string{code}, mode, false)
	if err != nil {
		return "", err
	}
	return names[0], nil
}

// Plan tells the names of libraries that Update would take, and changes nothing.
func (it *Interpreter) Plan(codes []string, mode Mode, flush bool) (names []string, err error) {
	return it.plans(codes, mode|restoring, flush)
}

func (it *Interpreter) plans(codes []string, mode Mode, flush bool) (names []string, err error) {
	fresh := registry{}
	for _, code := range codes {
		lib, err := it.plan(&fresh, code)
		if err != nil {
			return nil, err
		}
		names = append(names, lib.Name)
	}
	r := &it.funcs
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range names {
		if flush {
			break
		}
		if err := r.collides(fresh.libs[name], mode); err != nil {
			return nil, err
		}
	}
	return names, nil
}

// plan prepares one of several libraries.
func (it *Interpreter) plan(fresh *registry, code string) (*Library, error) {
	lib, err := it.prepare(code)
	if err == nil {
		err = fresh.collides(lib, Append)
	}
	if err != nil {
		return nil, err
	}
	fresh.put(lib)
	return lib, nil
}

func sortedLibraries(libs map[string]*Library) []string {
	names := make([]string, 0, len(libs))
	for name := range libs {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// Libraries are those that are defined, by name.
func (it *Interpreter) Libraries() []*Library {
	r := &it.funcs
	r.mu.RLock()
	defer r.mu.RUnlock()
	libs := make([]*Library, 0, len(r.libs))
	for _, name := range sortedLibraries(r.libs) {
		libs = append(libs, r.libs[name])
	}
	return libs
}

// Function returns a function by its name, of any case as in Redis, or nil.
func (it *Interpreter) Function(name []byte) *Function {
	var lower [64]byte
	name = append(lower[:0], name...)
	for i, c := range name {
		if 'A' <= c && c <= 'Z' {
			name[i] = c + 'a' - 'A'
		}
	}
	it.funcs.mu.RLock()
	defer it.funcs.mu.RUnlock()
	return it.funcs.funcs[string(name)]
}

// shape of a function is its library's.
func (r *registry) shape(name []byte) *Shape {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if f := r.funcs[string(name)]; f != nil {
		return &f.lib.shape
	}
	return &Shape{Straight: true} // there is nothing to run
}

// Invoke runs a function and writes its reply.
func (it *Interpreter) Invoke(f *Function, keys, argv [][]byte, r *Run, out *protocol.Writer) {
	vm, leave := it.home(f.lib, r)
	defer leave()
	r.ReadOnly = r.ReadOnly || f.Flags&NoWrites != 0
	r.function, r.stateful = true, f.Stateful()
	vm.forget(&it.funcs)
	fn, text := vm.callback(f)
	if text != "" {
		out.ErrorAsIs(oneLine(text))
		return
	}
	if r.stateful && r.speculative() {
		vm.L.Checkpoint()
	}
	vm.begin(r)
	if fail, ok := vm.call(fn, out, lua.Of(vm.strings(nil, keys)), lua.Of(vm.strings(nil, argv))); !ok {
		out.ErrorAsIs(oneLine(fail.where(f.Name, "user_function")))
	}
}
