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
}

// found are tests by the directory of their package.
type found map[string][]string

// find returns the tests below root that call one of these functions of package suite.
func find(root string, calls []string) (found, error) {
	all := found{}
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
		for _, decl := range f.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && strings.HasPrefix(fn.Name.Name, "Test") && uses(fn, calls) {
				all[filepath.Dir(path)] = append(all[filepath.Dir(path)], fn.Name.Name)
			}
		}
		return nil
	})
	if err == nil && len(all) == 0 {
		err = fmt.Errorf("no test calls suite.%s", strings.Join(calls, " or suite."))
	}
	return all, err
}

func uses(fn *ast.FuncDecl, calls []string) (yes bool) {
	ast.Inspect(fn, func(n ast.Node) bool {
		if sel, ok := n.(*ast.SelectorExpr); ok && slices.Contains(calls, sel.Sel.Name) {
			pkg, ok := sel.X.(*ast.Ident)
			yes = yes || ok && pkg.Name == "suite"
		}
		return !yes
	})
	return yes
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
