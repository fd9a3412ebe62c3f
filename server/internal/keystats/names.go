package keystats

import (
	"bytes"
	"strings"
)

const (
	maxDepth     = 3  // segments of a prefix
	maxPrefixLen = 60 // bytes; a sampled lookup keeps little more of its key
)

// prefixOf returns the leading segments of a key, up to the first one that looks like an ID. Segments end
// with a colon. The prefix of a key without a colon is its first word, as in "user_42".
func prefixOf(key []byte) []byte {
	key = key[:min(len(key), maxPrefixLen)]
	end := 0
	for depth := range maxDepth {
		n := bytes.IndexByte(key[end:], ':')
		if n < 0 || depth > 0 && isID(key[end:end+n]) {
			break
		}
		end += n + 1
	}
	if end == 0 {
		return firstWord(key)
	}
	return key[:end]
}

func firstWord(key []byte) []byte {
	for i, c := range key {
		separator := strings.IndexByte("/|._-", c) >= 0
		if separator && i > 0 {
			return key[:i+1]
		}
		if lower := c | 0x20; !separator && (lower < 'a' || lower > 'z') {
			break
		}
	}
	return nil
}

// isID reports whether a segment has too many digits to be a name such as "v2" or "i18n".
func isID(segment []byte) bool {
	digits := 0
	for _, c := range segment {
		if '0' <= c && c <= '9' {
			digits++
		}
	}
	return digits > 2 || digits > 0 && digits == len(segment)
}

// parentOf returns a prefix without its last segment.
func parentOf(prefix string) string {
	return prefix[:strings.LastIndexByte(strings.TrimSuffix(prefix, ":"), ':')+1]
}

// depthOf returns the number of segments of a prefix.
func depthOf(prefix string) int {
	if prefix == "" {
		return 0
	}
	return min(max(strings.Count(prefix, ":"), 1), maxDepth)
}
