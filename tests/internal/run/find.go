package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

// suites are the functions of package suite that make a test one of a suite.
var suites = map[string][]string{
	"long":         {"Long", "Extended", "Rounds", "Generated"},
	"root":         {"Root"},
	"applications": {"Applications"},
	"clients":      {"Clients"},
	"soak":         {"IsSoak"},
}

// found are tests by the directory of their package.
type found map[string][]string

// find returns the tests below root that call one of these functions of package suite, directly or
// through helpers in the test files of their directory.
func find(root string, calls []string) (found, error) {
	graphs := map[string]callers{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != root && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata"):
			return filepath.SkipDir
		case d.IsDir() || !strings.HasSuffix(path, "_test.go"):
			return nil
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		dir := filepath.Dir(path)
		if graphs[dir] == nil {
			graphs[dir] = callers{}
		}
		for _, decl := range f.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok {
				graphs[dir].add(fn)
			}
		}
		return nil
	})
	all := found{}
	for dir, graph := range graphs {
		if tests := graph.tests(calls); len(tests) > 0 {
			all[dir] = tests
		}
	}
	if err == nil && len(all) == 0 {
		err = fmt.Errorf("no test calls suite.%s", strings.Join(calls, " or suite."))
	}
	return all, err
}

// callers maps a function to the functions that call it. Names have the forms "helper", ".method" and
// "suite.Long". Methods with the same name share an entry, which can select an extra test.
type callers map[string][]string

// add records the calls that fn makes.
func (c callers) add(fn *ast.FuncDecl) {
	caller := fn.Name.Name
	if fn.Recv != nil {
		caller = "." + caller
	}
	ast.Inspect(fn, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok {
			name := callee(call)
			c[name] = append(c[name], caller)
		}
		return true
	})
}

// callee returns the name of the called function, or "" if it has none.
func callee(call *ast.CallExpr) string {
	switch f := call.Fun.(type) {
	case *ast.Ident:
		return f.Name
	case *ast.SelectorExpr:
		if pkg, ok := f.X.(*ast.Ident); ok && pkg.Name == "suite" {
			return "suite." + f.Sel.Name
		}
		return "." + f.Sel.Name
	}
	return ""
}

// tests returns the sorted names of the tests that reach one of these functions of package suite.
func (c callers) tests(calls []string) []string {
	var reached []string
	for _, name := range calls {
		reached = append(reached, "suite."+name)
	}
	for i := 0; i < len(reached); i++ {
		for _, caller := range c[reached[i]] {
			if !slices.Contains(reached, caller) {
				reached = append(reached, caller)
			}
		}
	}
	slices.Sort(reached)
	return slices.DeleteFunc(reached, func(name string) bool { return !strings.HasPrefix(name, "Test") })
}

// args pick the tests on the command line of go test.
func (all found) args() []string {
	var names, dirs []string
	for dir, tests := range all {
		names = append(names, tests...)
		dirs = append(dirs, "./"+filepath.ToSlash(dir))
	}
	slices.Sort(names)
	slices.Sort(dirs)
	return append([]string{"-run", "^(" + strings.Join(slices.Compact(names), "|") + ")$"}, dirs...)
}
