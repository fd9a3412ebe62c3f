package monitor

import (
	"strconv"
	"time"
)

// formatLine encodes a command in the format of Redis:
//
//	+1339518083.107412 [0 127.0.0.1:60866] "keys" "*"
func formatLine(now time.Time, db int, source string, args [][]byte) []byte {
	const timeAndDB, quotes = 32, 3
	size := timeAndDB + len(source)
	for _, a := range args {
		size += len(a) + quotes
	}
	b := strconv.AppendInt(append(make([]byte, 0, size), '+'), now.Unix(), 10)
	us := strconv.Itoa(1_000_000 + now.Nanosecond()/1000)
	b = append(append(b, '.'), us[1:]...)
	b = strconv.AppendInt(append(b, " ["...), int64(db), 10)
	b = append(append(append(b, ' '), source...), ']')
	for _, a := range args {
		b = appendQuoted(append(b, ' '), a)
	}
	return append(b, "\r\n"...)
}

// appendQuoted appends b in double quotes, with unprintable bytes escaped.
func appendQuoted(dst, b []byte) []byte {
	dst = append(dst, '"')
	for _, c := range b {
		dst = appendEscaped(dst, c)
	}
	return append(dst, '"')
}

func appendEscaped(dst []byte, c byte) []byte {
	const hex = "0123456789abcdef"
	switch c {
	case '\\', '"':
		return append(dst, '\\', c)
	case '\n':
		return append(dst, `\n`...)
	case '\r':
		return append(dst, `\r`...)
	case '\t':
		return append(dst, `\t`...)
	case '\a':
		return append(dst, `\a`...)
	case '\b':
		return append(dst, `\b`...)
	}
	if c >= ' ' && c <= '~' {
		return append(dst, c)
	}
	return append(dst, '\\', 'x', hex[c>>4], hex[c&15])
}
