package lua

import "slices"

// TableLib is the library table.
func TableLib() map[string]Native {
	return map[string]Native{
		"concat": (*State).tableConcat, "foreach": (*State).tableForeach, "foreachi": (*State).tableForeachi, "getn": (*State).tableGetN,
		"insert": (*State).tableInsert, "maxn": (*State).tableMaxN, "remove": (*State).tableRemove, "setn": (*State).tableSetN, "sort": (*State).tableSort,
	}
}

func (l *State) tableGetN() int { return l.Return(Int(l.Table(1).Len())) }

func (l *State) tableConcat() int {
	t, sep := l.Table(1), ""
	if !l.Arg(2).IsNil() {
		sep = l.Text(2)
	}
	first, last := l.OptInt(3, 1), l.OptInt(4, t.Len())
	size := 0
	for i := first; i <= last && size <= l.longest; i++ {
		v := t.GetInt(i)
		if v.isString() {
			size += len(v.text())
		} else if !v.isNumber() {
			break
		}
		if i != last {
			size += len(sep)
		}
	}
	if size > l.longest {
		l.Errorf("string length overflow")
	}
	l.Make(size)
	b := make([]byte, 0, size)
	for i := first; i <= last; i++ {
		v := t.GetInt(i)
		if v.isNumber() {
			b = AppendNumber(b, v.float())
		} else if v.isString() {
			b = append(b, v.text()...)
		} else {
			l.Errorf("invalid value (%s) at index %d in table for 'concat'", v.Type(), i)
		}
		l.Pay(1)
		if i != last {
			b = append(b, sep...)
		}
	}
	return l.Return(made(b))
}

// writable returns an argument that must be a table which may be changed.
func (l *State) writable(i int) *Table {
	t := l.Table(i)
	if t.readOnly {
		l.fail("%s", textReadOnly)
	}
	return t
}

func (l *State) tableInsert() int {
	t := l.writable(1)
	n := t.Len()
	switch l.Top() {
	case 2:
		l.SetRaw(t, Int(n+1), l.Arg(2))
		return 0
	case 3:
	default:
		l.Errorf("wrong number of arguments to 'insert'")
	}
	pos, v := l.Int(2), l.Arg(3)
	if pos < 1 || pos > n {
		l.SetRaw(t, Int(pos), v)
		return 0
	}
	l.Pay((n - pos) / 16)
	l.Make(ElementBytes)
	l.saveTable(t)
	t.Insert(pos, v)
	return 0
}

func (l *State) tableRemove() int {
	t := l.writable(1)
	n := t.Len()
	pos := l.OptInt(2, n)
	if pos < 1 || pos > n {
		return 0
	}
	l.Pay((n - pos) / 16)
	if pos == n {
		l.saveElement(t, Int(n))
	} else {
		l.saveTable(t)
	}
	return l.Return(t.Remove(pos))
}

// tableMaxN is the largest positive number among the keys.
func (l *State) tableMaxN() int {
	most := 0.0
	for k := range l.Table(1).All() {
		if k.isNumber() {
			most = max(most, k.float())
		}
	}
	return l.Return(Number(most))
}

func (l *State) tableSetN() int {
	l.Errorf("'setn' is obsolete")
	return 0
}

// tableSort sorts the array. The order of what an inconsistent function compares is any,
// but always the same.
func (l *State) tableSort() int {
	t := l.writable(1)
	how := Nil
	if !l.Arg(2).IsNil() {
		how = l.Function(2)
	}
	l.Pay(4 * t.Len())
	l.saveTable(t)
	slices.SortFunc(t.array, func(a, b Value) int { // which asks for nothing but < 0
		l.Pay(1)
		if l.before(how, a, b) {
			return -1
		}
		return 0
	})
	t.trim()
	return 0
}

func (l *State) before(how, a, b Value) bool {
	if how.IsNil() {
		return l.less(a, b)
	}
	l.Push(how)
	l.Push(a)
	l.Push(b)
	l.Call(2, 1)
	return l.Pop().True()
}

func (l *State) tableForeach() int {
	t, fn := l.Table(1), l.Function(2)
	for k, v, _ := t.Next(Nil); !k.IsNil(); k, v, _ = t.Next(k) {
		if l.each(fn, k, v) {
			return 1
		}
	}
	return 0
}

func (l *State) tableForeachi() int {
	t, fn := l.Table(1), l.Function(2)
	for i := 1; i <= t.Len(); i++ {
		if l.each(fn, Int(i), t.GetInt(i)) {
			return 1
		}
	}
	return 0
}

// each calls fn; true: it returned something, which is on the stack.
func (l *State) each(fn, k, v Value) bool {
	l.Push(fn)
	l.Push(k)
	l.Push(v)
	l.Call(2, 1)
	if v := l.Pop(); !v.IsNil() {
		l.Push(v)
		return true
	}
	return false
}
