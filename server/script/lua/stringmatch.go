package lua

import "strings"

func (l *State) stringFind() int  { return l.search(true) }
func (l *State) stringMatch() int { return l.search(false) }

func (l *State) search(find bool) int {
	s, p := l.Text(1), l.Text(2)
	init := l.OptInt(3, 1)
	if init < 0 {
		init = max(len(s)+init+1, 1)
	}
	init = min(max(init, 1)-1, len(s)) // Lua 5.1 starts at the end when told to start behind it
	if find && (l.Arg(4).True() || !strings.ContainsAny(p, "^$*+?.([%-")) {
		return l.findPlain(s, p, init)
	}
	m := matcher{src: s, pat: p, l: l}
	start := 0
	anchored := p != "" && p[0] == '^'
	if anchored {
		start = 1
	}
	for ; init <= len(s); init++ {
		m.reset()
		if end := m.match(init, start); end >= 0 {
			if find {
				l.Push(Int(init + 1))
				l.Push(Int(end))
				return 2 + m.push(init, end, false)
			}
			return m.push(init, end, true)
		}
		if anchored {
			break
		}
	}
	return l.Return(Nil)
}

func (l *State) findPlain(s, p string, init int) int {
	l.Pay((len(s) - init) / 64)
	i := strings.Index(s[init:], p)
	if i < 0 {
		return l.Return(Nil)
	}
	l.Push(Int(init + i + 1))
	l.Push(Int(init + i + len(p)))
	return 2
}

// push pushes the captures; whole: the match where there are none.
func (m *matcher) push(from, to int, whole bool) int {
	n := m.level
	if n == 0 && whole {
		n = 1
	}
	for i := range n {
		m.l.Push(m.capture(i, from, to))
	}
	return n
}

func (m *matcher) capture(i, from, to int) Value {
	if i >= m.level {
		if i != 0 {
			m.fail("invalid capture index")
		}
		return String(m.src[from:to])
	}
	c := m.captures[i]
	switch c.length {
	case capturePosition:
		return Int(c.start + 1)
	case captureOpen:
		m.fail("unfinished capture")
	}
	return String(m.src[c.start : c.start+c.length])
}

func (l *State) stringGmatch() int {
	s, p := l.Text(1), l.Text(2)
	c := &cursor{saved: l.epoch}
	l.Make(128)
	return l.Return(NewFunction(func(l *State) int {
		m := matcher{src: s, pat: p, l: l}
		for l.saveCursor(c); c.at <= len(s); c.at++ {
			m.reset()
			if end := m.match(c.at, 0); end >= 0 {
				from := c.at
				if c.at = end; end == from {
					c.at++
				}
				return m.push(from, end, true)
			}
		}
		return l.Return(Nil)
	}).value())
}

// gsub is a call of string.gsub.
type gsub struct {
	matcher
	with Value
	b    []byte
}

func (l *State) stringGsub() int {
	s, p := l.Text(1), l.Text(2)
	g := gsub{matcher: matcher{src: s, pat: p, l: l}, with: l.Arg(3)}
	most := l.OptInt(4, len(s)+1)
	switch g.with.Kind() {
	case KindString, KindNumber, KindTable, KindFunction:
	default:
		l.ArgError(3, "string/function/table expected")
	}
	start := 0
	anchored := p != "" && p[0] == '^'
	if anchored {
		start = 1
	}
	at, count := 0, 0
	for count < most {
		g.reset()
		end := g.match(at, start)
		if end >= 0 {
			count++
			g.replace(at, end)
		}
		if end > at {
			at = end
		} else if at < len(s) {
			g.b = append(g.b, s[at])
			at++
		} else {
			break
		}
		if anchored {
			break
		}
	}
	l.MakeText(len(s) - at)
	g.b = append(g.b, s[at:]...)
	l.Push(made(g.b))
	l.Push(Int(count))
	return 2
}

// replace writes what stands for a match.
func (g *gsub) replace(from, to int) {
	l, v := g.l, Nil
	switch g.with.Kind() {
	case KindTable:
		v = l.Index(g.with, g.capture(0, from, to))
	case KindFunction:
		l.Push(g.with)
		l.Call(g.push(from, to, true), 1)
		v = l.Pop()
	default:
		s, _ := g.with.Text()
		g.template(s, from, to)
		return
	}
	if !v.True() {
		g.write(g.src[from:to])
		return
	}
	s, ok := v.Text()
	if !ok {
		l.Errorf("invalid replacement value (a %s)", v.Type())
	}
	g.write(s)
}

// template writes a replacement text with %1 and its like.
func (g *gsub) template(s string, from, to int) {
	for i := 0; i < len(s); i++ {
		if s[i] != '%' || i+1 == len(s) {
			g.write(s[i : i+1])
			continue
		}
		i++
		switch c := s[i]; {
		case c == '0':
			g.write(g.src[from:to])
		case isDigit(c):
			t, _ := g.capture(int(c-'1'), from, to).Text()
			g.write(t)
		default:
			g.write(s[i : i+1])
		}
	}
}

func (g *gsub) write(s string) {
	if len(g.b)+len(s) > g.l.longest {
		g.l.Errorf("string length overflow")
	}
	g.l.Make(len(s))
	g.b = append(g.b, s...)
}
