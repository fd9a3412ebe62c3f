package script

import (
	"sync"

	"github.com/cachedserver/cached/server/script/lua/ast"
)

// keeper is the one state in which all functions run whose libraries keep
// something in their variables from one call to the next, one call at a time.
// It also keeps the options of cjson, because a library may set them only in its first call.
type keeper struct {
	mu   sync.Mutex
	vm   *VM         // guarded by mu; nil: not made yet
	json jsonOptions // guarded by mu; the options that a rollback restores
}

// home returns a state for a function of a library, and what to do when it has run. A speculative attempt
// that has changed a variable holds the keeper until it ends, because the change can still be reverted.
func (it *Interpreter) home(l *Library, r *Run) (vm *VM, leave func()) {
	if !l.shape.Keeps {
		vm = it.take()
		return vm, func() { it.giveBack(vm) }
	}
	k, speculative := &it.keeper, r.speculative()
	if !speculative || r.Budget.Attempt().Enlist(k) {
		k.mu.Lock()
	}
	if k.vm == nil {
		k.vm, k.json = newVM(it.table, it.version), defaultJSON
	}
	return k.vm, func() {
		k.vm.end() // what its library keeps is kept, as in Redis, even if it was killed
		if !speculative {
			k.json = k.vm.json
			k.mu.Unlock()
		} else if !k.vm.L.Changed() && k.vm.json == k.json {
			r.Budget.Attempt().ReleaseResource(false)
		}
	}
}

// End implements command.Resource.
func (k *keeper) End(discarded bool) {
	defer k.mu.Unlock()
	if discarded {
		k.vm.L.Rollback()
		k.vm.json = k.json
	} else {
		k.vm.L.Commit()
		k.json = k.vm.json
	}
}

// Stateful reports whether the function's library has variables.
func (f *Function) Stateful() bool { return f.lib.shape.Keeps }

// keeps tells whether a library may keep something between calls: a variable of
// the whole library that its functions assign to, or that holds what can be
// changed, a table or what some call returned.
func keeps(chunk []ast.Stmt) bool {
	own := map[string]bool{}
	for _, s := range chunk {
		switch s := s.(type) {
		case *ast.Local:
			for _, name := range s.Names {
				own[name] = true
			}
			if !allFixed(s.Exprs) {
				return true
			}
		case *ast.CallStmt:
			if !registers(s.Call) {
				return true
			}
		case *ast.Return:
			if !allFixed(s.Exprs) {
				return true
			}
		default:
			return true
		}
	}
	return assigned(chunk, own)
}

// assigned tells whether a chunk assigns to one of the names.
func assigned(chunk []ast.Stmt, names map[string]bool) (yes bool) {
	note := func(target ast.Expr) {
		if id, ok := target.(*ast.Name); ok && names[id.Value] {
			yes = true
		}
	}
	w := walker{
		expr: func(ast.Expr) {},
		stmt: func(s ast.Stmt) {
			if a, ok := s.(*ast.Assign); ok {
				for _, target := range a.Lhs {
					note(target)
				}
			}
		},
	}
	w.block(chunk)
	return yes
}

// registers: a call of redis.register_function with values that are fixed.
func registers(c *ast.Call) bool {
	get, ok := c.Func.(*ast.Index)
	if !ok || !isName(get.Object, "redis") && !isName(get.Object, "server") {
		return false
	}
	if name, ok := get.Key.(*ast.String); !ok || name.Value != "register_function" && name.Value != "log" {
		return false // the name may stand for a string, whose methods can call functions
	}
	if len(c.Args) != 1 {
		return allFixed(c.Args)
	}
	if t, ok := c.Args[0].(*ast.Table); ok {
		return fixedFields(t)
	}
	return allFixed(c.Args)
}

// fixedFields: those of the table of named arguments, in which there may be one of flags.
func fixedFields(t *ast.Table) bool {
	for _, f := range t.Fields {
		if flags, ok := f.Value.(*ast.Table); ok {
			if !fixedFields(flags) {
				return false
			}
			continue
		}
		if !fixed(f.Value) {
			return false
		}
	}
	return true
}

func allFixed(list []ast.Expr) bool {
	for _, e := range list {
		if !fixed(e) {
			return false
		}
	}
	return true
}

// fixed: a constant, a function, or a name; names of a library stand for what is
// fixed if all of its statements say so.
func fixed(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.String, *ast.Number, *ast.Bool, *ast.Nil, *ast.Function, *ast.Name:
		return true
	case *ast.Index:
		return fixed(e.Object) && fixed(e.Key)
	}
	return false
}
