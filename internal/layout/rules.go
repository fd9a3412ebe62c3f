package layout

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Limits of a set of rules.
const (
	MaxRules        = 256
	MaxPrefixLength = 128
)

// Rules selects the colocated keys by the prefix of their hashed part. The longest matching prefix decides.
// Rules are immutable, and nil selects no key.
type Rules struct {
	list    []rule      // sorted by prefix
	byFirst [256][]rule // the rules that can match a key with this first byte, longest first
}

type rule struct {
	prefix    string
	colocated bool
}

func (r rule) String() string {
	if !r.colocated {
		return "!" + cmp.Or(r.prefix, "*")
	}
	return cmp.Or(r.prefix, "*")
}

// ParseRules parses rules that are separated by white space or commas. "bull:" and "bull:*" colocate a prefix, "*"
// colocates everything, and "!cache:" is an exception to a shorter rule. Rules without an effect are dropped, so the
// result is nil if no key is colocated.
func ParseRules(words ...string) (*Rules, error) {
	list, err := parseWords(words, "*")
	if err != nil {
		return nil, err
	}
	for _, x := range list {
		if !x.colocated && !slices.ContainsFunc(list, func(wider rule) bool { return wider.colocated && strings.HasPrefix(x.prefix, wider.prefix) }) {
			return nil, fmt.Errorf(`%q is not an exception to any rule; write "* %s" to select all other keys`, x, x)
		}
	}
	return newRules(list), nil
}

// parseWords parses a list of rules. Only the wildcards may have an empty prefix.
func parseWords(words []string, wildcards ...string) (list []rule, err error) {
	for word := range strings.FieldsFuncSeq(strings.Join(words, " "), isSeparator) {
		prefix, exception := strings.CutPrefix(strings.TrimSuffix(word, "*"), "!")
		if !slices.Contains(wildcards, word) {
			if err := CheckPrefix(prefix); err != nil {
				return nil, err
			}
		}
		if slices.Contains(list, rule{prefix, exception}) {
			return nil, fmt.Errorf("prefix %q is both a rule and an exception", cmp.Or(prefix, "*"))
		}
		if list = append(list, rule{prefix, !exception}); len(list) > MaxRules {
			return nil, errTooManyRules
		}
	}
	return list, nil
}

func isSeparator(c rune) bool { return c == ',' || unicode.IsSpace(c) }

func compareRules(a, b rule) int { return strings.Compare(a.prefix, b.prefix) }

var errTooManyRules = fmt.Errorf("a cluster can have at most %d colocation rules; use shorter prefixes", MaxRules)

// CheckPrefix returns the reason why a rule cannot have this prefix, or nil.
func CheckPrefix(prefix string) error {
	switch {
	case prefix == "" || len(prefix) > MaxPrefixLength:
		return fmt.Errorf("a prefix must have 1 to %d bytes", MaxPrefixLength)
	case strings.ContainsAny(prefix, "{}"):
		return fmt.Errorf("prefix %q contains a brace; a key with a hash tag is matched by the text between its braces", prefix)
	case strings.ContainsAny(prefix, "*, ") || prefix[0] == '!':
		return fmt.Errorf(`prefix %q cannot begin with "!", or contain "*", a comma or a space`, prefix)
	case !utf8.ValidString(prefix) || strings.ContainsFunc(prefix, func(c rune) bool { return !unicode.IsPrint(c) }):
		return fmt.Errorf("prefix %q is not printable UTF-8 text", prefix)
	}
	return nil
}

func newRules(list []rule) *Rules {
	slices.SortFunc(list, compareRules)
	r := new(Rules)
	for _, x := range list {
		if r.covers(x.prefix) == x.colocated {
			continue
		}
		r.list = append(r.list, x)
		// Names that begin with a zero byte are never colocated, so that a stage can be placed in any partition.
		for first := 1; first < len(r.byFirst); first++ {
			if x.prefix == "" || int(x.prefix[0]) == first {
				r.byFirst[first] = slices.Insert(r.byFirst[first], 0, x)
			}
		}
	}
	if len(r.list) == 0 {
		return nil
	}
	return r
}

func (r *Rules) all() []rule {
	if r == nil {
		return nil
	}
	return r.list
}

// covers reports whether keys with a prefix are colocated, unless a longer rule matches them.
func (r *Rules) covers(prefix string) (colocated bool) {
	for _, x := range r.all() {
		if strings.HasPrefix(prefix, x.prefix) {
			colocated = x.colocated
		}
	}
	return colocated
}

// Equal reports whether both colocate the same keys.
func (r *Rules) Equal(other *Rules) bool { return slices.Equal(r.all(), other.all()) }

// Words returns the rules in the syntax of ParseRules, sorted by prefix.
func (r *Rules) Words() (words []string) {
	for _, x := range r.all() {
		words = append(words, x.String())
	}
	return words
}

// String returns the words, separated by spaces.
func (r *Rules) String() string { return strings.Join(r.Words(), " ") }

// Match reports whether a key is colocated.
func (r *Rules) Match(key []byte) bool { return r != nil && r.find(HashedPart(key)).colocated }

// MatchName reports whether the rules select a key by its whole name. Unlike in Match, "*" selects every name.
func (r *Rules) MatchName(key []byte) bool {
	if len(key) == 0 || key[0] == 0 {
		return r.covers("")
	}
	return r != nil && r.find(key).colocated
}

// RuleOf returns the word of the rule that colocates a key, or "".
func (r *Rules) RuleOf(key []byte) string {
	if !r.Match(key) {
		return ""
	}
	return r.find(HashedPart(key)).String()
}

func (r *Rules) find(key []byte) rule {
	if len(key) > 0 {
		for _, x := range r.byFirst[key[0]] {
			if len(key) >= len(x.prefix) && string(key[:len(x.prefix)]) == x.prefix {
				return x
			}
		}
	}
	return rule{}
}

// HashedPart returns the hash tag of a key, or the whole key if it has none.
func HashedPart(key []byte) []byte {
	if i := bytes.IndexByte(key, '{'); i >= 0 {
		if n := bytes.IndexByte(key[i+1:], '}'); n > 0 {
			return key[i+1 : i+1+n]
		}
	}
	return key
}

// MarshalText implements encoding.TextMarshaler.
func (r *Rules) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *Rules) UnmarshalText(text []byte) error {
	parsed, err := ParseRules(string(text))
	if parsed != nil {
		*r = *parsed
	}
	return err
}
