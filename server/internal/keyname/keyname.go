// Package keyname recognizes the lead of a key: a first part that does not say what the key holds.
// A lead is Django's version, as in ":1:user:42", or a hash tag with an ID, as in "{42}:cart".
package keyname

import (
	"bytes"
	"strings"
)

// Separators end a word in a key.
const Separators = ":/|._-"

const digits = "0123456789"

// MaskTag replaces the ID in a leading hash tag with an asterisk, so "{user:42}:cart" becomes
// "{user:*}:cart". It builds the result in buf, or returns key if there is no such tag.
func MaskTag(buf, key []byte) []byte {
	if len(key) == 0 || key[0] != '{' {
		return key
	}
	tag, rest, closed := bytes.Cut(key[1:], []byte("}"))
	if !closed || !bytes.ContainsAny(tag, ":"+digits) {
		return key
	}
	n := bytes.IndexAny(tag, Separators+digits)
	if !isDigit(tag[n]) {
		n++
	} else if len(bytes.Trim(tag[n:], digits)) > 0 || len(bytes.Trim(tag[:n], "abcdefABCDEF")) == 0 {
		n = 0 // the letters belong to the ID, unlike those of "user42"
	}
	return append(append(append(buf[:0], key[:1+n]...), "*}"...), rest...)
}

// LeadLen returns the length of the lead of a masked key or prefix, including its separator, or 0.
func LeadLen[T string | []byte](key T) int {
	if len(key) == 0 {
		return 0
	}
	n := 1
	switch key[0] {
	case ':':
		for n < len(key) && isDigit(key[n]) {
			n++
		}
		if n > 1 && n < len(key) && key[n] == ':' {
			return n + 1
		}
	case '{':
		for n < len(key) && key[n] != '}' {
			n++
		}
		if n == len(key) || key[n-1] != '*' {
			return 0
		}
		if n+1 < len(key) && strings.IndexByte(Separators, key[n+1]) >= 0 {
			n++
		}
		return n + 1
	}
	return 0
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }
