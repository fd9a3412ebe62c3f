package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestParseEvict(t *testing.T) {
	for text, want := range map[string]Evict{"None": EvictNone, " all\n": EvictAll, "page:, cache:\r\npage:,": "cache:,page:"} {
		if got, err := ParseEvict(text); got != want {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
	for text, want := range map[string]string{",": "0 items", "none,a:": "combined", "cache:*": "pattern", "no": "key prefix",
		"a\x00": "unprintable", `"a b"`: "quote", strings.Repeat("a", 257): "longer", strings.Repeat("a,", 31): "31 items"} {
		if _, err := ParseEvict(text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestEvictDBProtectsOtherKeys(t *testing.T) {
	c := New()
	if err := c.Load([]string{"--cluster-enabled", "yes"}, []string{"CACHED_EVICT_DB=10, 2,02", "CACHED_EVICT="}, nil); err != nil {
		t.Fatal(err)
	}
	for _, p := range append(EvictNone.Defaults(), Pair{"evict-db", "2,10"}) {
		if got := c.String(p.Name); got != p.Value {
			t.Errorf("%s is %q, want %q", p.Name, got, p.Value)
		}
	}

	for args, want := range map[string]string{
		"1": "only a cluster node", "x": "not a database number", "16": "does not exist", "1 --evict all": "every database",
		"0,1 --databases 2": "no database protected", "1 --evict (db2)": "list databases in evict-db",
	} {
		if err := New().Load(strings.Fields("--evict-db "+args), nil, nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("--evict-db %s: got %v, want %q", args, err, want)
		}
	}
}

func TestEvictChangesOnlyDefaults(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(t.TempDir(), "cached.conf")
	check(os.WriteFile(file, []byte("cluster-write-timeout 7\n"), 0o600))
	start := func(evict, want string) *Config {
		t.Helper()
		c := New()
		check(c.Load([]string{file}, []string{"CACHED_EVICT=" + evict}, nil))
		if got := c.String("maxmemory-policy") + " " + c.String("appendonly") + " " + c.String("cluster-write-timeout"); got != want {
			t.Errorf("evict %q: got %q, want %q", evict, got, want)
		}
		return c
	}
	start("", "volatile-or-string no 7")
	start("all", "volatile-first no 7")
	c := start("none", "noeviction yes 7")
	check(c.Set([]string{"appendonly", "no"}, true))
	check(c.Rewrite())
	start("none", "noeviction no 7")
}

func TestPolicyOfAFileThatNamesNone(t *testing.T) {
	debian, err := os.ReadFile("../../deploy/debian/cached.conf")
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ name, text, want string }{
		{"redis.conf", "maxmemory 32mb\n", "noeviction no"},
		{"6379.conf", "# Redis configuration file example.\n", "noeviction no"},
		{"redis.conf", "maxmemory-policy allkeys-lru\n", "allkeys-lru no"},
		{"redis.conf", "evict all\n", "volatile-first no"},
		{"cached.conf", "maxmemory 32mb\n", "volatile-or-string no"},
		{"cached.conf", string(debian) + "cluster-enabled yes\nevict-db 1\n", "noeviction yes"},
	} {
		file := filepath.Join(t.TempDir(), tc.name)
		if err := os.WriteFile(file, []byte(tc.text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, when := range []string{"before", "after"} {
			c := New()
			if err := errors.Join(c.Load([]string{file, "--dir", t.TempDir()}, nil, nil), c.Rewrite()); err != nil {
				t.Fatal(err)
			}
			if got := c.String("maxmemory-policy") + " " + c.String("appendonly"); got != tc.want {
				t.Errorf("%s with %.40q, %s a rewrite: got %s, want %s", tc.name, tc.text, when, got, tc.want)
			}
		}
	}
}
