package layout

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
)

func TestTheLongestPrefixOfTheHashedPartDecides(t *testing.T) {
	for _, x := range []struct{ rules, canonical, colocated, spread string }{
		{"bull:*,\r\n lock  bull:mail", "bull: lock", "bull:1 lock {lock}:waiters a{bull:}b bull:{}", "bull bull:{q}:1 Lock"},
		{"!cache: * cache:tag", "* !cache: cache:tag", "a cache cache:tags", "cache:1 {cache:1}x \x00stage"},
		{"", "", "", "a"},
	} {
		r, err := ParseRules(x.rules)
		if err != nil || r.String() != x.canonical {
			t.Fatalf("%q: got %q, error %v", x.rules, r, err)
		}
		l := New(16).With(r)
		for _, key := range strings.Fields(x.colocated) {
			if l.Of([]byte(key)) != 15 || l.Group([]byte(key)) != protocol.Slots {
				t.Errorf("%q does not colocate %q", x.rules, key)
			}
		}
		for _, key := range strings.Fields(x.spread) {
			if r.Match([]byte(key)) || l.Of([]byte(key)) != New(16).Of([]byte(key)) {
				t.Errorf("%q colocates %q", x.rules, key)
			}
		}
	}
}

func TestInvalidRulesAreRefused(t *testing.T) {
	var many string
	for i := range MaxRules + 1 {
		many += fmt.Sprint(i, ": ")
	}
	for text, want := range map[string]string{
		"!cache:": "not an exception", "* a !a": "both", "{app}": "brace", "a*b": `"*"`, "\xff": "UTF-8", "\ufeffa": "printable", "* !": "1 to",
		strings.Repeat("a", MaxPrefixLength+1): "1 to", many: "at most",
	} {
		if _, err := ParseRules(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: error %v, want %q", text, err, want)
		}
	}
}

// A move is safe only because a union never releases a key, and because all nodes decode the same rules.
func FuzzRules(f *testing.F) {
	f.Add("* !a ab", "a !abc", "abcd")
	f.Add("* !ab", "* !a", "abc")
	f.Add("a !ab", "ab", "x{ab}")
	f.Fuzz(func(t *testing.T, first, second, name string) {
		a, _ := ParseRules(first)
		b, _ := ParseRules(second)
		union, err := a.Union(b)
		if err != nil {
			return
		}
		key := []byte(name)
		if union.Match(key) != (a.Match(key) || b.Match(key)) {
			t.Errorf("the union %q is wrong about %q", union, key)
		}
		var decoded *Rules
		if text, _ := json.Marshal(union); json.Unmarshal(text, &decoded) != nil || !decoded.Equal(union) {
			t.Errorf("%s is decoded as %q", text, decoded)
		}
		if protocol.Slot(HashedPart(key)) != protocol.Slot(key) {
			t.Errorf("%q is not hashed by %q", key, HashedPart(key))
		}
	})
}
