package config

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestRewriteKeepsAnExplicitDefaultOfPortMode(t *testing.T) {
	file := write(t, "a.conf", "hz 11\n")
	c := fresh(t)
	if err := c.Load([]string{file}, nil, nil); err != nil {
		t.Fatal(err)
	}
	if text := rewritten(t, c, file); strings.Contains(text, "port-mode") || c.Ref("port-mode").Value().Given() {
		t.Errorf("port-mode became explicit without being set:\n%s", text)
	}
	if text := rewritten(t, c, file, "port-mode", "auto"); strings.Count(text, "port-mode auto\n") != 1 {
		t.Errorf("want one line with port-mode auto:\n%s", text)
	}
}

func TestReloadNoticesAnExplicitDefaultOfPortMode(t *testing.T) {
	file := write(t, "a.conf", "hz 11\n")
	c := fresh(t)
	if err := c.Load([]string{file}, nil, nil); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte("hz 11\ntimeout 0\nport-mode auto\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if pairs, _, _, err := c.Reload(); err != nil || !slices.Equal(pairs, []string{"port-mode", "auto"}) {
		t.Errorf("got %q, %v; want port-mode auto", pairs, err)
	}
}
