package script

import (
	"maps"
	"slices"

	"github.com/cachedserver/cached/server/script/lua"
)

// furnish fills the state with what scripts may use, and nothing else: no files,
// no processes, nothing that lasts from one script to the next.
func (vm *VM) furnish(version string) {
	vm.globals = lua.NewTable(0, 48)
	base := lua.BaseLib(plainError)
	for _, name := range slices.Sorted(maps.Keys(base)) {
		vm.globals.SetString(name, lua.Of(base[name]))
	}
	vm.globals.SetString("_VERSION", lua.String("Lua 5.1"))
	for _, lib := range []struct {
		name  string
		table *lua.Table
	}{
		{"string", define(lua.StringLib())},
		{"table", define(lua.TableLib())},
		{"math", vm.mathLib()},
		{"coroutine", define(lua.CoroutineLib())},
		{"bit", define(bitLib())},
		{"struct", define(structLib())},
		{"cjson", vm.jsonLib()},
		{"cmsgpack", vm.msgpackLib()},
		{"os", define(functions{"clock": vm.clock})},
	} {
		vm.globals.SetString(lib.name, lua.Of(lib.table.Seal()))
	}
	redis := lua.Of(vm.redisLib(version).Seal())
	vm.globals.SetString("redis", redis)
	vm.globals.SetString("server", redis)
	vm.enclose()
}

// functions are a library's by name.
type functions = map[string]lua.Native

// define makes a table of functions. pairs gives their names in the order in which they
// were set, so they are sorted.
func define(fns functions) *lua.Table {
	t := lua.NewTable(0, len(fns)+4)
	for _, name := range slices.Sorted(maps.Keys(fns)) {
		t.SetString(name, lua.Of(lua.NewFunction(fns[name])))
	}
	return t
}

// enclose seals the globals: what is not there is an error to read, and nothing can be
// added.
func (vm *VM) enclose() {
	missing := lua.NewTable(0, 1)
	missing.SetString("__index", lua.Of(lua.NewFunction(missingGlobal)))
	vm.globals.SetMeta(missing.Seal())
	vm.globals.SetString("_G", lua.Of(vm.globals))
	vm.L = lua.NewState(vm.globals.Seal())
	vm.encloseLibraries()

	// Methods of strings: ("x"):upper().
	methods := lua.NewTable(0, 1)
	methods.SetString("__index", vm.globals.GetString("string"))
	vm.L.SetStringMeta(methods.Seal())
}

// missingGlobal answers the read of a global that is not there.
func missingGlobal(l *lua.State) int {
	key, _ := l.Arg(2).Text()
	l.Errorf("Script attempted to access nonexistent global variable '%s'", key)
	return 0
}

// plainError pushes the results of pcall that follow false, as in Redis. An error table, such as one from
// redis.call, is replaced by its err field if that is a string or a number, and otherwise followed by it.
func plainError(l *lua.State, v lua.Value) int {
	if v.Table() == nil {
		return l.Return(v)
	}
	field := v.Table().GetString("err")
	if kind := field.Kind(); kind == lua.KindString || kind == lua.KindNumber {
		return l.Return(field)
	}
	l.Push(v)
	l.Push(field)
	return 2
}
