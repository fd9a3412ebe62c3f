package lua

import (
	"math"

	"github.com/cachedserver/cached/server/script/lua/ast"
)

func (p *parser) exprs() []ast.Expr {
	list := []ast.Expr{p.expr()}
	for p.acceptChar(',') {
		list = append(list, p.expr())
	}
	return list
}

func (p *parser) expr() ast.Expr { return p.binary(0) }

// binding says how strongly an operator binds what stands before and behind it.
type binding struct{ left, right int }

const (
	powerConcat = 5
	powerUnary  = 8
)

// operator is the operator at the present token; left is 0 if there is none.
func (p *parser) operator() (op string, by binding) {
	switch p.token {
	case '+', '-':
		return p.src[p.start:p.pos], binding{6, 6}
	case '*', '/', '%':
		return p.src[p.start:p.pos], binding{7, 7}
	case '^':
		return "^", binding{10, 9}
	case '<', '>':
		return p.src[p.start:p.pos], binding{3, 3}
	case tokenWord:
		switch p.text {
		case "..":
			return "..", binding{powerConcat, powerConcat - 1}
		case "==", "~=", "<=", ">=":
			return p.text, binding{3, 3}
		case "and":
			return "and", binding{2, 2}
		case "or":
			return "or", binding{1, 1}
		}
	}
	return "", binding{}
}

// binary reads operators that bind more strongly than limit.
func (p *parser) binary(limit int) ast.Expr {
	p.enter()
	e := p.unary()
	for {
		op, by := p.operator()
		if by.left <= limit {
			break
		}
		p.next()
		if op == ".." {
			e = p.concat(e)
			continue
		}
		rhs := p.binary(by.right)
		e = fold(&ast.Binary{At: ast.At(p.last), Op: op, Lhs: e, Rhs: rhs})
	}
	p.levels--
	return e
}

// concat reads the rest of a chain in a loop: it binds to the right, but is one
// operation.
func (p *parser) concat(first ast.Expr) ast.Expr {
	c := &ast.Concat{Operands: []ast.Expr{first, p.binary(powerConcat)}}
	for p.accept("..") {
		c.Operands = append(c.Operands, p.binary(powerConcat))
	}
	c.At = ast.At(p.last)
	return c
}

// fold computes what is known when it is compiled, as Lua does.
func fold(b *ast.Binary) ast.Expr {
	x, ok1 := b.Lhs.(*ast.Number)
	y, ok2 := b.Rhs.(*ast.Number)
	if !ok1 || !ok2 || (b.Op == "/" || b.Op == "%") && y.Value == 0 {
		return b
	}
	var f float64
	switch b.Op {
	case "+":
		f = x.Value + y.Value
	case "-":
		f = x.Value - y.Value
	case "*":
		f = x.Value * y.Value
	case "/":
		f = x.Value / y.Value
	case "%":
		f = modulo(x.Value, y.Value)
	case "^":
		f = math.Pow(x.Value, y.Value)
	default:
		return b
	}
	if f != f {
		return b
	}
	return &ast.Number{At: b.At, Value: f}
}

func (p *parser) unary() ast.Expr {
	op := ""
	switch {
	case p.token == '-' || p.token == '#':
		op = string(rune(p.token))
	case p.is("not"):
		op = "not"
	default:
		return p.simple()
	}
	p.next()
	e := p.binary(powerUnary)
	at := ast.At(p.last)
	if n, ok := e.(*ast.Number); ok && op == "-" {
		return &ast.Number{At: at, Value: -n.Value}
	}
	return &ast.Unary{At: at, Op: op, Expr: e}
}

func (p *parser) simple() (e ast.Expr) {
	at := ast.At(p.line)
	switch p.token {
	case tokenNumber:
		e = &ast.Number{At: at, Value: p.number}
	case tokenString:
		e = &ast.String{At: at, Value: p.text}
	case '{':
		return p.table()
	case tokenWord:
		switch p.text {
		case "nil":
			e = &ast.Nil{At: at}
		case "true", "false":
			e = &ast.Bool{At: at, Value: p.text == "true"}
		case "...":
			if !p.vararg {
				p.complain("cannot use '...' outside a vararg function")
			}
			e, p.dots = &ast.Vararg{At: at}, true
		case "function":
			p.next()
			return p.function(at, false)
		}
	}
	if e == nil {
		return p.suffixed()
	}
	p.next()
	return e
}

func (p *parser) primary() ast.Expr {
	at := ast.At(p.line)
	switch p.token {
	case tokenName:
		return &ast.Name{At: at, Value: p.name()}
	case '(':
		p.next()
		e := p.expr()
		p.close(")", "(", at.Line())
		switch e.(type) {
		case *ast.Call, *ast.Vararg:
			return &ast.Paren{At: at, Expr: e}
		}
		if p.token == '=' { // (a) = 1 is no assignment
			p.complain("syntax error")
		}
		return e
	}
	p.complain("unexpected symbol")
	return nil
}

// suffixed reads a name or a parenthesis, with all fields and calls behind it.
func (p *parser) suffixed() ast.Expr {
	e := p.primary()
	for {
		switch p.token {
		case '.':
			p.next()
			key := &ast.String{At: ast.At(p.line), Value: p.name()}
			e = &ast.Index{At: key.At, Object: e, Key: key}
		case '[':
			p.next()
			key := p.expr()
			p.wantChar(']')
			e = &ast.Index{At: ast.At(p.last), Object: e, Key: key}
		case ':':
			p.next()
			method := p.name()
			at := ast.At(p.line)
			e = &ast.Call{At: at, Receiver: e, Method: method, Args: p.args()}
		case '(', '{', tokenString:
			at := ast.At(p.line)
			e = &ast.Call{At: at, Func: e, Args: p.args()}
		default:
			return e
		}
	}
}

func (p *parser) args() []ast.Expr {
	switch p.token {
	case tokenString:
		e := &ast.String{At: ast.At(p.line), Value: p.text}
		p.next()
		return []ast.Expr{e}
	case '{':
		return []ast.Expr{p.table()}
	case '(':
		line := p.line
		if line != p.last {
			p.complain("ambiguous syntax (function call x new statement)")
		}
		p.next()
		if p.acceptChar(')') {
			return nil
		}
		list := p.exprs()
		p.close(")", "(", line)
		return list
	}
	p.complain("function arguments expected")
	return nil
}

func (p *parser) table() ast.Expr {
	line := p.line
	t := &ast.Table{At: ast.At(line)}
	p.wantChar('{')
	for p.token != '}' {
		t.Fields = append(t.Fields, p.field())
		if !p.acceptChar(',') && !p.acceptChar(';') {
			break
		}
	}
	p.close("}", "{", line)
	return t
}

func (p *parser) field() ast.Field {
	if p.acceptChar('[') {
		key := p.expr()
		p.wantChar(']')
		p.wantChar('=')
		return ast.Field{Key: key, Value: p.expr()}
	}
	if p.token == tokenName && p.followedByEquals() {
		key := &ast.String{At: ast.At(p.line), Value: p.name()}
		p.next()
		return ast.Field{Key: key, Value: p.expr()}
	}
	return ast.Field{Value: p.expr()}
}

// followedByEquals looks behind the present token, as Lua does for fields alone.
func (p *parser) followedByEquals() bool {
	ahead := p.lexer
	ahead.next()
	return ahead.token == '='
}
