package conventions

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"testing"
)

func TestSlotArithmeticIsInPackageLayout(t *testing.T) {
	for _, f := range sources(t, func(f file) bool { return !f.test && f.dir != "internal/layout" }) {
		for _, e := range slotArithmetic(f.ast) {
			t.Errorf("%s: %s computes with the number of slots; use a layout.Layout", fset.Position(e.Pos()), types.ExprString(e))
		}
	}
}

func TestSlotArithmeticIsDetected(t *testing.T) {
	for expr, want := range map[string]int{
		"slot * n / protocol.Slots":     1,
		"int64(cluster.Slots) / n":      1,
		"p * Slots / n":                 1,
		"protocol.Slots - 1":            0,
		"[protocol.Slots / 64]uint64{}": 0,
	} {
		if got := len(slotArithmetic(parse(t, "package p; var _ = "+expr))); got != want {
			t.Errorf("%s: found %d expressions, want %d", expr, got, want)
		}
	}
}

var slotCount = regexp.MustCompile(`^(\w*\()?((protocol|cluster|client|stats)\.)?Slots\)?$`)

// slotArithmetic returns the expressions that scale the number of slots or divide by it, except in array lengths.
func slotArithmetic(f *ast.File) (found []ast.Expr) {
	ast.Inspect(f, func(n ast.Node) bool {
		if e, ok := n.(*ast.BinaryExpr); ok && (e.Op == token.MUL || e.Op == token.QUO || e.Op == token.SHR) &&
			(slotCount.MatchString(types.ExprString(e.X)) || slotCount.MatchString(types.ExprString(e.Y))) {
			found = append(found, e)
		}
		_, array := n.(*ast.ArrayType)
		return !array
	})
	return found
}
