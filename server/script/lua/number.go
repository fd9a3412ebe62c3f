package lua

import (
	"math"
	"strconv"
	"strings"
)

// AppendNumber appends a number as Lua 5.1 shows it: C's "%.14g".
func AppendNumber(dst []byte, f float64) []byte {
	if n := int64(f); float64(n) == f && n > -1e14 && n < 1e14 && (n != 0 || !math.Signbit(f)) {
		return strconv.AppendInt(dst, n, 10)
	}
	return AppendG(dst, f, 14)
}

// AppendG is C's "%.<precision>g".
func AppendG(dst []byte, f float64, precision int) []byte {
	switch {
	case math.IsNaN(f) && math.Signbit(f):
		return append(dst, "-nan"...)
	case math.IsNaN(f):
		return append(dst, "nan"...)
	case math.IsInf(f, 1):
		return append(dst, "inf"...)
	case math.IsInf(f, -1):
		return append(dst, "-inf"...)
	}
	return strconv.AppendFloat(dst, f, 'g', max(precision, 1), 64)
}

// FormatNumber is a number as Lua shows it.
func FormatNumber(f float64) string {
	if n := int(f); float64(n) == f && n >= 0 && n < len(smallNumbers) && (n != 0 || !math.Signbit(f)) {
		return smallNumbers[n]
	}
	var scratch [32]byte
	return string(AppendNumber(scratch[:0], f))
}

// smallNumbers are the texts of the numbers that scripts show most.
var smallNumbers = func() (texts [256]string) {
	for i := range texts {
		texts[i] = strconv.Itoa(i)
	}
	return texts
}()

// ParseNumber reads a string as Lua's tonumber does without a base: strtod's
// notation, or hexadecimal, with blanks around.
func ParseNumber(s string) (float64, bool) {
	if n, ok := parseDigits(s); ok {
		return float64(n), true
	}

	s = strings.Trim(s, " \t\n\v\f\r")
	if s == "" || strings.ContainsRune(s, '_') {
		return 0, false
	}
	if f, err := strconv.ParseFloat(s, 64); err == nil || isRange(err) {
		return f, true
	}
	digits, negative := s, false
	if digits[0] == '-' || digits[0] == '+' {
		negative, digits = digits[0] == '-', digits[1:]
	}
	if len(digits) < 3 || digits[0] != '0' || digits[1]|0x20 != 'x' {
		return 0, false
	}
	if digits[2] == '+' || digits[2] == '-' {
		return 0, false
	}
	n, err := strconv.ParseUint(digits[2:], 16, 64)
	if err != nil && !isRange(err) {
		if f, err := strconv.ParseFloat(s+"p0", 64); err == nil {
			return f, true
		}
		return 0, false
	}
	if negative {
		return -float64(n), true
	}
	return float64(n), true
}

// parseDigits reads a plain decimal integer, which most numeric arguments of scripts are.
func parseDigits(s string) (n int64, ok bool) {
	const exactDigits = 15 // a float64 holds all such numbers
	if s == "" || len(s) > exactDigits {
		return 0, false
	}

	for i := range len(s) {
		digit := s[i] - '0'
		if digit > 9 {
			return 0, false
		}
		n = 10*n + int64(digit)
	}
	return n, true
}

func isRange(err error) bool {
	e, ok := err.(*strconv.NumError)
	return ok && e.Err == strconv.ErrRange
}
