package config

import (
	"slices"
	"strings"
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

func TestCheckReadsJoinFiles(t *testing.T) {
	for text, want := range map[string]string{
		"":                       ": ok\n",
		"\ufeffa:1, b # c/d\r\n": ": ok\n",
		"a:1\nredis://b\n":       ": ok, 1 warning\n",
		"a:1;b:2\n":              ": 1 error\n",
		"# nodes\ra:1\r":         ": 1 error\n",
	} {
		if got := Check([]string{"--join", "file:" + write(t, "nodes", text)}, nil, nil).String(); !strings.HasSuffix(got, want) {
			t.Errorf("%q: %s", text, got)
		}
	}
	if r := Check([]string{"--join", "file:" + t.TempDir() + "/missing"}, nil, nil); len(r.Faults) > 0 || len(r.Warnings) != 1 {
		t.Errorf("a missing file: %s", r)
	}
}
