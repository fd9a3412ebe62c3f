package conventions

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"testing"
)

func TestFractionsOfMaxmemoryAreInOneTable(t *testing.T) {
	const table = "server/reserve/shares.go"
	for _, f := range sources(t, func(f file) bool { return !f.test && under(f.dir, "server") && f.name != table }) {
		for _, e := range maxmemoryFractions(f.ast) {
			t.Errorf("%s: %s divides maxmemory; use a Share from %s", fset.Position(e.Pos()), types.ExprString(e), table)
		}
	}
}

func TestFractionsOfMaxmemoryAreDetected(t *testing.T) {
	for body, want := range map[string]int{
		"_ = -ks.MaxMemory() / share":                      1,
		"_ = int(n.maxMemory) >> 2":                        1,
		`limit := cfg.Int("maxmemory"); _ = limit * 2 / 3`: 1,
		"_ = ks.MaxMemory() / 100 * percent":               0,
		"_ = reserve.Window.Of(maxMemory) / partitions":    0,
	} {
		if got := len(maxmemoryFractions(parse(t, "package p; func f() {"+body+"}"))); got != want {
			t.Errorf("%s: found %d fractions, want %d", body, got, want)
		}
	}
}

// otherDivisors do not make a fixed fraction: they apply a percentage setting, or yield a count.
var otherDivisors = []string{"100", "stripeBytes"}

// maxmemoryFractions returns the divisions of maxmemory, and of the local variables that it is assigned to.
func maxmemoryFractions(f *ast.File) (found []ast.Expr) {
	for _, decl := range f.Decls {
		aliases := map[string]bool{}
		ast.Inspect(decl, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.AssignStmt:
				for i, value := range n.Rhs {
					if isMaxmemory(value, aliases) {
						aliases[types.ExprString(n.Lhs[i])] = true
					}
				}
			case *ast.BinaryExpr:
				if (n.Op == token.QUO || n.Op == token.SHR) && isMaxmemory(n.X, aliases) && !slices.Contains(otherDivisors, types.ExprString(n.Y)) {
					found = append(found, n)
				}
			}
			return true
		})
	}
	return found
}

var maxmemoryExpr = regexp.MustCompile(`(^|\.)([mM]axMemory(\(\)|\.Load\(\))?|Int\("maxmemory"\))$`)

// isMaxmemory reports whether e is maxmemory or a multiple of it.
func isMaxmemory(e ast.Expr, aliases map[string]bool) bool {
	switch e := ast.Unparen(e).(type) {
	case *ast.UnaryExpr:
		return isMaxmemory(e.X, aliases)
	case *ast.BinaryExpr:
		return e.Op == token.MUL && (isMaxmemory(e.X, aliases) || isMaxmemory(e.Y, aliases))
	case *ast.CallExpr:
		if _, converts := types.Universe.Lookup(types.ExprString(e.Fun)).(*types.TypeName); converts {
			return isMaxmemory(e.Args[0], aliases)
		}
	}
	text := types.ExprString(ast.Unparen(e))
	return aliases[text] || maxmemoryExpr.MatchString(text)
}
