package layout

import (
	"bytes"
	"strings"
)

// This file derives the prefixes that a rule for a key could have.

const (
	digits = "0123456789"
	// maxWordLength is the length beyond which a word counts as an ID, even without digits.
	maxWordLength = 24
)

// NarrowPrefix returns the hashed part of a key up to its second colon or its first ID, such as "bull:mail:" or
// "session:". The result is empty if the key begins with an ID. Otherwise it passes CheckPrefix, unless it has
// unprintable characters outside ASCII.
func NarrowPrefix(key []byte) []byte {
	key = HashedPart(key)
	key = key[:min(len(key), MaxPrefixLength)]
	end := versionLength(key)
	for colons := 0; colons < 2; end++ {
		start := end
		for end < len(key) && isWordByte(key[end]) {
			end++
		}
		if name := start + nameLength(key[start:end], end < len(key)); name < end {
			return key[:name]
		}
		if end == len(key) || strings.IndexByte(":/|._-#@$=~+", key[end]) < 0 {
			break
		}
		if key[end] == ':' && end > start {
			colons++
		}
	}
	return key[:end]
}

// WidePrefix shortens a narrow prefix to its first colon.
func WidePrefix(narrow string) string {
	start := min(versionLength(narrow)+1, len(narrow))
	if i := strings.IndexByte(narrow[start:], ':'); i >= 0 {
		return narrow[:start+i+1]
	}
	return narrow
}

// versionLength returns the length of the version with which Django begins its keys, as in ":1:user", or 0.
func versionLength[T string | []byte](key T) int {
	if len(key) >= 3 && key[0] == ':' && '0' <= key[1] && key[1] <= '9' && key[2] == ':' {
		return 3
	}
	return 0
}

// EndsInWord reports whether a prefix lacks a final separator, so that it also matches longer words.
func EndsInWord(prefix string) bool { return prefix != "" && isWordByte(prefix[len(prefix)-1]) }

// IsUnrelated reports whether a key that a prefix matches belongs to another name, as "cache:1" does for "c".
func IsUnrelated(prefix string, key []byte) bool {
	return EndsInWord(prefix) && string(NarrowPrefix(key)) != prefix
}

func isWordByte(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || c >= 0x80
}

// nameLength returns how many bytes of a word precede its ID. inner is false for the last word of a key.
func nameLength(word []byte, inner bool) int {
	first := bytes.IndexAny(word, digits)
	switch {
	case first == 0 || len(word) > maxWordLength:
		return 0
	case first < 0 || inner && first == bytes.LastIndexAny(word, digits): // such as "v2" or "k8s"
		return len(word)
	case len(bytes.TrimRight(word, digits)) == first && len(bytes.Trim(word[:first], "abcdefABCDEF")) > 0: // such as "user42"
		return first
	}
	return 0
}
