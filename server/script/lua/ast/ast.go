// Package ast has the syntax tree of Lua 5.1, as a parser leaves it and as a compiler, or
// whoever wants to know what a script does, reads it.
package ast

// Expr is an expression. Operators are named by their text in Lua.
type Expr interface{ Line() int }

// At is the line that messages about something give: where it ends, as in Lua 5.1, but
// for functions and loops.
type At int

// Line returns it.
func (a At) Line() int { return int(a) }

// Expressions.
type (
	// Nil is nil.
	Nil struct{ At }
	// Bool is true or false.
	Bool struct {
		At
		Value bool
	}
	// Number is a number.
	Number struct {
		At
		Value float64
	}
	// String is a string.
	String struct {
		At
		Value string
	}
	// Vararg is "...".
	Vararg struct{ At }
	// Name is a variable's name.
	Name struct {
		At
		Value string
	}
	// Index is Object[Key]; Object.key has a String for Key.
	Index struct {
		At
		Object, Key Expr
	}
	// Call is Func(Args), or Receiver:Method(Args).
	Call struct {
		At
		Func, Receiver Expr
		Method         string
		Args           []Expr
	}
	// Paren is a call or "..." in parentheses: its first value. Around all else they are
	// left out.
	Paren struct {
		At
		Expr Expr
	}
	// Function is a function's text.
	Function struct {
		At
		Params []string
		Vararg bool
		Dots   bool // Body uses "..."
		Method bool // Params begin with self, which is not written
		Body   []Stmt
		End    int // the line of its end
	}
	// Table is a table's constructor.
	Table struct {
		At
		Fields []Field
	}
	// Unary is -, not or #.
	Unary struct {
		At
		Op   string
		Expr Expr
	}
	// Binary is an operator with two operands, but for "..".
	Binary struct {
		At
		Op       string
		Lhs, Rhs Expr
	}
	// Concat is a .. b .. c.
	Concat struct {
		At
		Operands []Expr
	}
)

// Field is one of a table's constructor. Without a Key it has the next number.
type Field struct{ Key, Value Expr }

// Stmt is a statement.
type Stmt interface{ Line() int }

// Statements.
type (
	// Assign is Lhs = Rhs; function a.b() end is one, too.
	Assign struct {
		At
		Lhs, Rhs []Expr
	}
	// Local declares variables.
	Local struct {
		At
		Names     []string
		Exprs     []Expr
		Recursive bool // local function: it sees its own name
	}
	// CallStmt is a call whose values nobody wants.
	CallStmt struct {
		At
		Call *Call
	}
	// Do is a block.
	Do struct {
		At
		Body []Stmt
	}
	// While is a loop.
	While struct {
		At
		Cond Expr
		Body []Stmt
	}
	// Repeat is a loop; Cond sees the variables of Body.
	Repeat struct {
		At
		Body []Stmt
		Cond Expr
	}
	// If has a clause for each if and elseif.
	If struct {
		At
		Clauses []Clause
		Else    []Stmt
	}
	// NumericFor is for Name = Init, Limit, Step; Step may be nil.
	NumericFor struct {
		At
		Name              string
		Init, Limit, Step Expr
		Body              []Stmt
	}
	// GenericFor is for Names in Exprs.
	GenericFor struct {
		At
		Names []string
		Exprs []Expr
		Body  []Stmt
	}
	// Return ends a function.
	Return struct {
		At
		Exprs []Expr
	}
	// Break ends a loop.
	Break struct{ At }
)

// Clause is a condition and what to do then.
type Clause struct {
	Cond Expr
	Body []Stmt
}
