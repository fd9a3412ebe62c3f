package script

import (
	"strings"

	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/server/script/lua"

	"github.com/cachedserver/cached/protocol"
)

// library is a Library as one state has loaded it. Each state loads it for itself;
// one that keeps something between calls is loaded by the keeper only.
type library struct {
	infos     []*Function
	callbacks map[string]*lua.Function
}

// loadSteps bounds the instructions of a library's text itself.
const loadSteps = 20_000_000

// metadata reads a library's first line, "#!lua name=mylib".
func metadata(code string) (lib *Library, body string, err error) {
	if !strings.HasPrefix(code, "#!") {
		return nil, "", protocol.Error(textNoMetadata)
	}
	line, rest, found := strings.Cut(code, "\n")
	if !found {
		return nil, "", protocol.Error(textBadMetadata)
	}
	words, ok := protocol.SplitLine(line)
	if !ok || len(words) == 0 {
		return nil, "", protocol.Error(textBadMetadata)
	}
	lib = &Library{Code: code}
	for _, w := range words[1:] {
		if space, ok := strings.CutPrefix(w, namespaceField); ok && lib.Namespace == "" && namespace.Valid(space) {
			lib.Namespace = space
			continue
		}
		name, ok := strings.CutPrefix(w, "name=")
		switch {
		case !ok:
			return nil, "", protocol.Errorf(textMetadata, w)
		case lib.Name != "":
			return nil, "", protocol.Error(textTwoNames)
		}
		lib.Name = name
	}
	switch engine := strings.TrimPrefix(words[0], "#!"); {
	case lib.Name == "":
		return nil, "", protocol.Error(textNoName)
	case !lawfulName(lib.Name):
		return nil, "", protocol.Error(textName)
	case !strings.EqualFold(engine, "lua"):
		return nil, "", protocol.Errorf(textNoEngine, engine)
	}
	lib.Name = qualify(lib.Namespace, lib.Name)
	return lib, "\n" + rest, nil
}

func lawfulName(name string) bool {
	for i := range len(name) {
		if c := name[i]; !lua.IsAlpha(c) && !lua.IsDigit(c) && c != '_' {
			return false
		}
	}
	return name != ""
}

// callback is a function in this state; its library is loaded if it was not.
func (vm *VM) callback(f *Function) (*lua.Function, string) {
	lib := vm.libraries[f.lib]
	if lib == nil {
		var text string
		if lib, text = vm.loadLibrary(f.lib); text != "" {
			return nil, text
		}
		vm.libraries[f.lib] = lib
	}
	return lib.callbacks[f.Name], ""
}

// forget drops libraries that are gone.
func (vm *VM) forget(r *registry) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if vm.update == r.update {
		return
	}
	vm.update = r.update
	for l := range vm.libraries {
		if r.libs[l.Name] != l {
			delete(vm.libraries, l)
		}
	}
}

// loadLibrary runs a library's text, which sees little but register_function.
func (vm *VM) loadLibrary(l *Library) (lib *library, text string) {
	lib = &library{callbacks: map[string]*lua.Function{}}
	vm.begin(&Run{Limits: Limits{Steps: loadSteps}, Host: nobody{}, function: true})
	vm.loading = lib
	vm.libraryEnv.Show(vm.loadAPI)
	err := vm.L.Protect(func() {
		vm.L.Push(lua.Of(lua.Bind(l.proto, vm.libraryEnv)))
		vm.L.Call(0, 0)
	})
	vm.loading = nil
	vm.libraryEnv.Show(vm.functionAPI)
	vm.L.End()
	switch {
	case err == nil:
		return lib, ""
	case vm.L.Ended() == errSteps:
		return nil, textLoadTimeout
	}
	return nil, failureOf(err).text
}

// registerFunction is redis.register_function(name, callback), or with a table of
// named arguments.
func (vm *VM) registerFunction(l *lua.State) int {
	if vm.loading == nil {
		return vm.raise(l, code+"redis.register_function can only be called on FUNCTION LOAD command")
	}
	f := &Function{}
	callback, text := vm.registration(l, f)
	switch {
	case text != "":
		return vm.raise(l, code+text)
	case !lawfulName(f.Name):
		return vm.raise(l, textName)
	case vm.loading.callbacks[f.Name] != nil:
		return vm.raise(l, code+"Function already exists in the library")
	}
	vm.loading.callbacks[f.Name] = callback
	vm.loading.infos = append(vm.loading.infos, f)
	return 0
}

func (vm *VM) registration(l *lua.State, f *Function) (*lua.Function, string) {
	switch l.Top() {
	case 1:
		t := l.Arg(1).Table()
		if t == nil {
			return nil, "calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments)."
		}
		return namedArguments(t, f)
	case 2:
	default:
		return nil, "wrong number of arguments to redis.register_function"
	}
	name, ok := l.Arg(1).Text()
	if !ok {
		return nil, "first argument to redis.register_function must be a string"
	}
	callback := l.Arg(2).Function()
	if callback == nil {
		return nil, "second argument to redis.register_function must be a function"
	}
	f.Name = name
	return callback, ""
}

func namedArguments(t *lua.Table, f *Function) (callback *lua.Function, text string) {
	for k, v := range t.All() {
		key, ok := k.Str()
		if !ok {
			return nil, "named argument key given to redis.register_function is not a string"
		}
		s, isText := v.Str()
		switch key {
		case "function_name":
			if !isText {
				return nil, "function_name argument given to redis.register_function must be a string"
			}
			f.Name = s
		case "description":
			if !isText {
				return nil, "description argument given to redis.register_function must be a string"
			}
			f.Description, f.Described = s, true
		case "callback":
			if callback = v.Function(); callback == nil {
				return nil, "callback argument given to redis.register_function must be a function"
			}
		case "flags":
			flags := v.Table()
			if flags == nil {
				return nil, "flags argument to redis.register_function must be a table representing function flags"
			}
			if !f.setFlags(flags) {
				return nil, "unknown flag given"
			}
		default:
			return nil, "unknown argument given to redis.register_function"
		}
	}
	switch {
	case f.Name == "":
		return nil, "redis.register_function must get a function name argument"
	case callback == nil:
		return nil, "redis.register_function must get a callback argument"
	}
	return callback, ""
}

func (f *Function) setFlags(t *lua.Table) bool {
	for i := 1; i <= t.Len(); i++ {
		name, ok := t.GetInt(i).Str()
		flag, known := parseFlag(name)
		if !ok || !known {
			return false
		}
		f.Flags |= flag
	}
	return true
}

// encloseLibraries makes what libraries see as globals: while they are loaded only
// the means to register; in their functions all but KEYS and ARGV.
func (vm *VM) encloseLibraries() {
	redis := vm.globals.GetString("redis").Table()
	load := define(functions{"register_function": vm.registerFunction, "log": vm.log})
	for _, name := range []string{"LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING", "REDIS_VERSION", "REDIS_VERSION_NUM"} {
		load.SetString(name, redis.GetString(name))
	}
	load.SetMeta(vm.globals.Meta())
	vm.loadAPI = lua.NewTable(0, 2)
	vm.loadAPI.SetString("redis", lua.Of(load.Seal()))
	vm.loadAPI.SetString("server", lua.Of(load))
	vm.loadAPI.SetMeta(vm.globals.Meta())

	vm.libraryEnv = lua.NewTable(0, 0)
	vm.functionAPI = lua.NewTable(0, 48)
	for k, v := range vm.globals.All() {
		vm.functionAPI.Set(k, v)
	}
	vm.functionAPI.SetMeta(vm.globals.Meta())
	vm.functionAPI.SetString("_G", lua.Of(vm.libraryEnv))
	vm.libraryEnv.Show(vm.functionAPI.Seal())
	vm.loadAPI.Seal()
	vm.libraries = map[*Library]*library{}
}
