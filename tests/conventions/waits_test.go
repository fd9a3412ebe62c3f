package conventions

import (
	"go/ast"
	"slices"
	"testing"
)

// A connection that is parked without a wait has no rule for a hang-up or a shutdown.
func TestOneFunctionParksASessionAndOneResumesIt(t *testing.T) {
	users := map[string][]string{}
	hasSessions := func(f file) bool { return !f.test && (f.dir == "server" || slices.Contains(sessionRows, f.dir)) }
	for _, f := range sources(t, hasSessions) {
		for _, decl := range f.ast.Decls {
			where := f.name
			if fn, ok := decl.(*ast.FuncDecl); ok {
				where += ":" + fn.Name.Name
			}
			ast.Inspect(decl, func(n ast.Node) bool {
				if sel, ok := n.(*ast.SelectorExpr); ok {
					users[sel.Sel.Name] = append(users[sel.Sel.Name], where)
				}
				return true
			})
		}
	}
	for method, want := range map[string]string{"Park": "server/internal/session/wait.go:park", "Unpark": "server/internal/session/wait.go:resume"} {
		if !slices.Equal(users[method], []string{want}) {
			t.Errorf("Conn.%s is used by %v, want only %s", method, users[method], want)
		}
	}
}
