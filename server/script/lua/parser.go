package lua

import (
	"fmt"

	"github.com/cachedserver/cached/server/script/lua/ast"
)

// maxLevels bounds the nesting of a text: it is read by recursion, and a hostile one
// must not exhaust the process's stack.
const maxLevels = 5000

// parser reads a text by recursive descent.
type parser struct {
	lexer
	levels int
	loops  int  // around the present statement, in its function
	vararg bool // the function takes "..."
	dots   bool // it has used "..."
}

// MaxBody bounds a text: its tree is some ten times as long.
const MaxBody = 1 << 20

// Parse reads a text. source is the name that messages give it.
func Parse(text, source string) (body []ast.Stmt, err error) {
	defer catchSyntax(&err)
	p := parser{lexer: lexer{source: source, src: text, line: 1}, vararg: true}
	if len(text) > MaxBody {
		p.fail(1, "chunk is longer than %d bytes", MaxBody)
	}
	p.next()
	body = p.block()
	if p.token != tokenEOF {
		p.complain("'<eof>' expected")
	}
	return body, nil
}

func catchSyntax(err *error) {
	switch e := recover().(type) {
	case nil:
	case *SyntaxError:
		*err = e
	default:
		panic(e)
	}
}

func (p *parser) enter() {
	if p.levels++; p.levels > maxLevels {
		p.fail(p.line, "chunk has too many syntax levels")
	}
}

func (p *parser) is(word string) bool { return p.token == tokenWord && p.text == word }

// accept takes a word if it is the present token.
func (p *parser) accept(word string) bool {
	if !p.is(word) {
		return false
	}
	p.next()
	return true
}

func (p *parser) acceptChar(c int) bool {
	if p.token != c {
		return false
	}
	p.next()
	return true
}

func (p *parser) want(word string) {
	if !p.accept(word) {
		p.complain("'" + word + "' expected")
	}
}

func (p *parser) wantChar(c int) {
	if !p.acceptChar(c) {
		p.complain(fmt.Sprintf("'%c' expected", c))
	}
}

// close wants what ends something that began on a line.
func (p *parser) close(end, what string, line int) {
	if p.is(end) || len(end) == 1 && p.token == int(end[0]) {
		p.next()
		return
	}
	if line == p.line {
		p.complain("'" + end + "' expected")
	}
	p.complain(fmt.Sprintf("'%s' expected (to close '%s' at line %d)", end, what, line))
}

func (p *parser) name() string {
	if p.token != tokenName {
		p.complain("'<name>' expected")
	}
	s := p.text
	p.next()
	return s
}

func (p *parser) blockEnds() bool {
	return p.token == tokenEOF || p.is("end") || p.is("else") || p.is("elseif") || p.is("until")
}

func (p *parser) block() (body []ast.Stmt) {
	p.enter()
	for !p.blockEnds() {
		last := p.is("return") || p.is("break")
		body = append(body, p.statement())
		p.acceptChar(';')
		if last {
			break
		}
	}
	p.levels--
	return body
}

func (p *parser) statement() ast.Stmt {
	line := p.line
	at := ast.At(line)
	if p.token != tokenWord {
		return p.expressionStatement(at)
	}
	switch p.text {
	case "if":
		return p.ifStatement(at)
	case "while":
		p.next()
		cond := p.expr()
		p.want("do")
		return &ast.While{At: at, Cond: cond, Body: p.loop("end", "while", line)}
	case "do":
		p.next()
		s := &ast.Do{At: at, Body: p.block()}
		p.close("end", "do", line)
		return s
	case "for":
		return p.forStatement(at)
	case "repeat":
		p.next()
		s := &ast.Repeat{At: at, Body: p.loop("until", "repeat", line)}
		s.Cond = p.expr()
		return s
	case "function":
		return p.functionStatement(at)
	case "local":
		return p.local(at)
	case "return":
		p.next()
		s := &ast.Return{At: at}
		if !p.blockEnds() && p.token != ';' {
			s.Exprs = p.exprs()
		}
		return s
	case "break":
		if p.next(); p.loops == 0 {
			p.complain("no loop to break")
		}
		return &ast.Break{At: at}
	}
	return p.expressionStatement(at)
}

func (p *parser) loop(end, what string, line int) []ast.Stmt {
	p.loops++
	body := p.block()
	p.loops--
	p.close(end, what, line)
	return body
}

func (p *parser) ifStatement(at ast.At) ast.Stmt {
	s := &ast.If{At: at}
	for first := true; first || p.is("elseif"); first = false {
		p.next()
		cond := p.expr()
		p.want("then")
		s.Clauses = append(s.Clauses, ast.Clause{Cond: cond, Body: p.block()})
	}
	if p.accept("else") {
		s.Else = p.block()
	}
	p.close("end", "if", at.Line())
	return s
}

func (p *parser) forStatement(at ast.At) ast.Stmt {
	p.next()
	names := []string{p.name()}
	if p.acceptChar('=') {
		s := &ast.NumericFor{At: at, Name: names[0], Init: p.expr()}
		p.wantChar(',')
		s.Limit = p.expr()
		if p.acceptChar(',') {
			s.Step = p.expr()
		}
		p.want("do")
		s.Body = p.loop("end", "for", at.Line())
		return s
	}
	if p.token != ',' && !p.is("in") {
		p.complain("'=' or 'in' expected")
	}
	for p.acceptChar(',') {
		names = append(names, p.name())
	}
	p.want("in")
	s := &ast.GenericFor{At: at, Names: names, Exprs: p.exprs()}
	p.want("do")
	s.Body = p.loop("end", "for", at.Line())
	return s
}

func (p *parser) functionStatement(at ast.At) ast.Stmt {
	p.next()
	var target ast.Expr = &ast.Name{At: ast.At(p.line), Value: p.name()}
	method := false
	for !method && (p.token == '.' || p.token == ':') {
		method = p.token == ':'
		p.next()
		key := &ast.String{At: ast.At(p.line), Value: p.name()}
		target = &ast.Index{At: at, Object: target, Key: key}
	}
	return &ast.Assign{At: at, Lhs: []ast.Expr{target}, Rhs: []ast.Expr{p.function(at, method)}}
}

func (p *parser) local(at ast.At) ast.Stmt {
	p.next()
	if p.accept("function") {
		name := p.name()
		return &ast.Local{At: at, Names: []string{name}, Exprs: []ast.Expr{p.function(at, false)}, Recursive: true}
	}
	s := &ast.Local{At: at, Names: []string{p.name()}}
	for p.acceptChar(',') {
		s.Names = append(s.Names, p.name())
	}
	if p.acceptChar('=') {
		s.Exprs = p.exprs()
	}
	return s
}

// expressionStatement is a call or an assignment.
func (p *parser) expressionStatement(at ast.At) ast.Stmt {
	e := p.suffixed()
	if c, ok := e.(*ast.Call); ok {
		return &ast.CallStmt{At: at, Call: c}
	}
	s := &ast.Assign{At: at}
	for {
		switch e.(type) {
		case *ast.Name, *ast.Index:
		default:
			p.complain("syntax error")
		}
		s.Lhs = append(s.Lhs, e)
		if !p.acceptChar(',') {
			break
		}
		e = p.suffixed()
	}
	p.wantChar('=')
	s.Rhs = p.exprs()
	s.At = ast.At(p.last)
	return s
}

// function reads what stands behind a function's name.
func (p *parser) function(at ast.At, method bool) *ast.Function {
	f := &ast.Function{At: at, Method: method}
	if method {
		f.Params = []string{"self"}
	}
	p.wantChar('(')
	for p.token != ')' {
		if p.accept("...") {
			f.Vararg = true
			break
		}
		f.Params = append(f.Params, p.name())
		if !p.acceptChar(',') {
			break
		}
		if p.token == ')' {
			p.complain("<name> or '...' expected")
		}
	}
	p.wantChar(')')
	outer, dots, loops := p.vararg, p.dots, p.loops
	p.vararg, p.dots, p.loops = f.Vararg, false, 0
	f.Body = p.block()
	f.End, f.Dots = p.line, p.dots
	p.vararg, p.dots, p.loops = outer, dots, loops
	p.close("end", "function", at.Line())
	return f
}
