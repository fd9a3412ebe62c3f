package config

import (
	"slices"
	"testing"
)

func TestJoinFilePathMayContainSpaces(t *testing.T) {
	existing := "file:" + write(t, "my  nodes", "")
	for text, want := range map[string][]string{
		"":                              nil,
		"a\r\nb\tc\n":                   {"a", "b", "c"},
		"a b:1, c,,":                    {"a", "b:1", "c"},
		"a file:/my files (2)/nodes, b": {"a", "file:/my files (2)/nodes", "b"},
		"file:/a b  file:/c 10.0.0.1":   {"file:/a b", "file:/c", "10.0.0.1"},
		existing + " host":              {existing, "host"},
	} {
		c := New()
		if err := c.Load([]string{"--join", text}, nil, nil); err != nil || !slices.Equal(c.Join(), want) {
			t.Errorf("--join %q = %q, %v; want %q", text, c.Join(), err, want)
		}
	}
}
