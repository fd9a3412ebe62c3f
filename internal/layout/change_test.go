package layout

import "testing"

func TestChangeOverridesTheRulesForItsKeys(t *testing.T) {
	for _, c := range []struct{ from, change, want, released string }{
		{"cache:", "* !cache:", "* !cache:", "cache:"},
		{"a: b:", "!a:", "b:", "a:"},
		{"*", "!a:", "* !a:", "a:"},
		{"a:1 a:2 b", "!a:", "b", "a:1 a:2"},
		{"* !a:", "!*", "", "* !a:"},
		{"* !a:", "a:", "*", ""},
		{"* !a:", "*", "*", ""},
		{"a:", "!b: a:1 a:1", "a:", ""},
		{"a:", "!a: a:1", "a:1", "a: !a:1"},
	} {
		from, _ := ParseRules(c.from)
		change, err := ParseChange(c.change)
		if err == nil {
			change, err = ParseChange(change.Words()...)
		}
		next, _ := change.Apply(from)
		released, _ := from.Without(next)
		if err != nil || next.String() != c.want || released.String() != c.released || next.Covers(from) != (released == nil) {
			t.Errorf("%+v: got %q, released %q, error %v", c, next, released, err)
		}
	}
}

func TestInvalidChangesAreRefused(t *testing.T) {
	for _, words := range []string{"!", "* !*", "a !a", "!!a", "!{a}"} {
		if _, err := ParseChange(words); err == nil {
			t.Errorf("%q was accepted", words)
		}
	}
}
