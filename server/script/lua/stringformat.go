package lua

import (
	"bytes"
	"strconv"
)

// stringFormat is C's sprintf, as far as Lua lets it in.
func (l *State) stringFormat() int {
	format := l.Text(1)
	b := make([]byte, 0, len(format)+16)
	arg := 1
	for i := 0; i < len(format); i++ {
		if format[i] != '%' {
			b = append(b, format[i])
			continue
		}
		if i++; i < len(format) && format[i] == '%' {
			b = append(b, '%')
			continue
		}
		if arg++; arg > l.Top() {
			l.ArgError(arg, "no value")
		}
		var d directive
		i = l.readDirective(&d, format, i)
		if i >= len(format) {
			l.Errorf("invalid option '%%' to 'format'")
		}
		b = l.directive(b, &d, format[i], arg)
	}
	return l.Return(made(b))
}

// directive is one % of a format.
type directive struct {
	left, plus, blank, alternate, zero bool
	width, precision                   int
	precise                            bool
}

func (l *State) readDirective(d *directive, f string, i int) int {
	start := i
	for ; i < len(f) && d.flag(f[i]); i++ {
	}
	if i-start > 5 {
		l.Errorf("invalid format (repeated flags)")
	}
	d.width, i = twoDigits(f, i)
	if i < len(f) && f[i] == '.' {
		d.precise = true
		d.precision, i = twoDigits(f, i+1)
	}
	if i < len(f) && isDigit(f[i]) {
		l.Errorf("invalid format (width or precision too long)")
	}
	return i
}

func (d *directive) flag(c byte) bool {
	switch c {
	case '-':
		d.left = true
	case '+':
		d.plus = true
	case ' ':
		d.blank = true
	case '#':
		d.alternate = true
	case '0':
		d.zero = true
	default:
		return false
	}
	return true
}

func twoDigits(f string, i int) (n, next int) {
	for end := i + 2; i < end && i < len(f) && isDigit(f[i]); i++ {
		n = n*10 + int(f[i]-'0')
	}
	return n, i
}

func (l *State) directive(b []byte, d *directive, verb byte, arg int) []byte {
	switch verb {
	case 'c':
		return d.pad(b, []byte{byte(l.Number(arg))}, false)
	case 'd', 'i':
		return d.integer(b, int64(l.Number(arg)))
	case 'u', 'o', 'x', 'X':
		return d.unsigned(b, verb, l.Number(arg))
	case 'e', 'E', 'f', 'g', 'G':
		return d.float(b, verb, l.Number(arg))
	case 'q':
		l.MakeText(len(b) + len(l.Text(arg)))
		return appendQuoted(b, l.Text(arg))
	case 's':
		s := l.Text(arg)
		if d.precise {
			s = s[:min(len(s), d.precision)]
		}
		l.MakeText(len(b) + len(s))
		return d.pad(b, []byte(s), false)
	}
	l.Errorf("invalid option '%%%c' to 'format'", verb)
	return b
}

func (d *directive) pad(b, s []byte, numeric bool) []byte {
	fill := d.width - len(s)
	if fill <= 0 {
		return append(b, s...)
	}
	switch {
	case d.left:
		b = append(b, s...)
		return append(b, bytes.Repeat([]byte{' '}, fill)...)
	case d.zero && numeric:
		sign := 0
		if len(s) > 0 && (s[0] == '-' || s[0] == '+' || s[0] == ' ') {
			sign = 1
		}
		if len(s) > sign+1 && s[sign] == '0' && s[sign+1]|0x20 == 'x' {
			sign += 2
		}
		b = append(b, s[:sign]...)
		b = append(b, bytes.Repeat([]byte{'0'}, fill)...)
		return append(b, s[sign:]...)
	}
	b = append(b, bytes.Repeat([]byte{' '}, fill)...)
	return append(b, s...)
}

func (d *directive) sign(digits []byte, negative bool) []byte {
	switch {
	case negative:
		return append([]byte{'-'}, digits...)
	case d.plus:
		return append([]byte{'+'}, digits...)
	case d.blank:
		return append([]byte{' '}, digits...)
	}
	return digits
}

// precisely gives an integer as many digits as its precision asks for.
func (d *directive) precisely(digits []byte) []byte {
	if !d.precise {
		return digits
	}
	d.zero = false
	if d.precision == 0 && string(digits) == "0" {
		return nil
	}
	if fill := d.precision - len(digits); fill > 0 {
		digits = append(bytes.Repeat([]byte{'0'}, fill), digits...)
	}
	return digits
}

func (d *directive) integer(b []byte, n int64) []byte {
	digits := strconv.AppendInt(nil, n, 10)
	if n < 0 {
		digits = digits[1:]
	}
	return d.pad(b, d.sign(d.precisely(digits), n < 0), true)
}

func (d *directive) unsigned(b []byte, verb byte, f float64) []byte {
	n := uint64(int64(f))
	if f >= 1<<63 {
		n = uint64(f)
	}
	base := 10
	switch verb {
	case 'o':
		base = 8
	case 'x', 'X':
		base = 16
	}
	digits := d.precisely(strconv.AppendUint(nil, n, base))
	if d.alternate && n != 0 {
		switch verb {
		case 'o':
			digits = append([]byte{'0'}, digits...)
		case 'x', 'X':
			digits = append([]byte("0x"), digits...)
		}
	}
	if verb == 'X' {
		digits = bytes.ToUpper(digits)
	}
	return d.pad(b, digits, true)
}

func (d *directive) float(b []byte, verb byte, f float64) []byte {
	precision := 6
	if d.precise {
		precision = d.precision
	}
	var digits []byte
	switch {
	case f != f || f-f != 0:
		digits = AppendG(nil, f, 6)
		d.zero = false
	case verb|0x20 == 'g':
		digits = AppendG(nil, f, precision)
	default:
		digits = strconv.AppendFloat(nil, f, verb|0x20, precision, 64)
	}
	negative := digits[0] == '-'
	if negative {
		digits = digits[1:]
	}
	if verb < 'a' {
		digits = bytes.ToUpper(digits)
	}
	return d.pad(b, d.sign(digits, negative), true)
}

// appendQuoted is %q: a string that Lua reads back.
func appendQuoted(b []byte, s string) []byte {
	b = append(b, '"')
	for i := range len(s) {
		switch c := s[i]; c {
		case '"', '\\', '\n':
			b = append(b, '\\', c)
		case '\r':
			b = append(b, `\r`...)
		case 0:
			b = append(b, `\000`...)
		default:
			b = append(b, c)
		}
	}
	return append(b, '"')
}
