package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/config"
)

func TestConfigSetOnAStandaloneNode(t *testing.T) {
	file := filepath.Join(t.TempDir(), "c.conf")
	if err := os.WriteFile(file, []byte("hz 11\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CACHED_TIMEOUT", "900")
	t.Setenv("CACHED_MASTERAUTH", "old")
	p := startProcessWithFile(t, []string{file}, "--http-port", "0")
	p.say("SETRANGE k 8000000 v")
	expect := func(line, input string, exit int, want string) {
		t.Helper()
		var out bytes.Buffer
		got := run(append(strings.Fields(line), "-p", p.port), streams{strings.NewReader(input), &out, &out})
		if got != exit || !strings.Contains(out.String(), want) || strings.Contains(out.String(), "hunter2") {
			t.Errorf("%s: exit %d, want %d and %q:\n%s", line, got, exit, want, &out)
		}
	}
	expect("config set hz 12 maxmemory lots", "", 1, "no changes were made")
	expect("config set tls-cert-file missing.pem", "", 1, "no changes were made")
	expect("config set maxmemory 8mb", "", 1, "may evict keys")
	expect("config set maxmemory 1gb --dry-run", "", 0, "1gb")
	expect("config diff", "", 0, "would change none")

	p.say("CONFIG SET slowlog-max-len 7")
	expect("config set hz 12", "", 0, "saved in")
	expect("config set masterauth hunter2", "", 0, "set CACHED_MASTERAUTH=SECRET")
	if text, _ := os.ReadFile(file); string(text) != "hz 12\n" {
		t.Errorf("the file contains %q", text)
	}
	expect("config diff", "", 4, "slowlog-max-len from 7 to 128")
	if _, out, _ := tool("doctor", "-p", p.port); !strings.Contains(out, "slowlog-max-len from 7 to 128") {
		t.Errorf("doctor does not warn:\n%s", out)
	}
	expect("config set timeout 800", "", 0, "set CACHED_TIMEOUT=800")
	p.say("ACL SETUSER ops on >hunter2 +@all -config|rewrite")
	expect("config set hz 13 --user ops --askpass", "hunter2\n", 0, "permission to run CONFIG REWRITE")
	p.say("ACL SETUSER ops -config|set")
	expect("config set hz 13 --user ops --askpass", "hunter2\n", 1, "permission to run CONFIG SET")
	if err := os.Chmod(file, 0o400); err != nil {
		t.Fatal(err)
	}
	expect("config set hz 14", "", 0, "c.conf:1 (the file is read-only)")
	expect("config set maxmemory 8mb", "evict\n", 0, "command line to --maxmemory 8mb")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	expect("config diff", "", 4, "would fail")
}

func TestEvictionRisk(t *testing.T) {
	s := &cluster.Status{Copies: 1, Count: 16, Nodes: make([]cluster.NodeStatus, 3)}
	for _, c := range []struct {
		step config.Step
		used int64
		want bool
	}{
		{config.Step{Name: "maxmemory", Number: 50}, 60, true},
		{config.Step{Name: "maxmemory", Number: 50}, 10, false},
		{config.Step{Name: "maxmemory", Number: 101}, 100, false},
		{config.Step{Name: "maxmemory"}, 100, false},
		{config.Step{Name: "maxmemory-policy", Old: "volatile-lru", New: "allkeys-lru"}, 100, true},
		{config.Step{Name: "maxmemory-policy", Old: "allkeys-lfu", New: "allkeys-lru"}, 100, false},
		{config.Step{Name: "replicas", Number: 3}, 40, true},
		{config.Step{Name: "replicas", Number: 3}, 10, false},
	} {
		if got := evictionRisk([]config.Step{c.step}, cluster.Vitals{MemoryMax: 100, MemoryUsed: c.used, Dataset: c.used}, s); (got != "") != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestChangesToTheCallersPassword(t *testing.T) {
	p := startProcessWithFile(t, nil, "--http-port", "0", "--requirepass", "old")
	p.say("PING")
	t.Chdir(t.TempDir())
	for _, step := range []struct {
		line  string
		exit  int
		warns bool
	}{
		{"backup b -a old", 0, false},
		{"config set requirepass new maxclients 1 -a old", 1, false},
		{"restore b --replace -a old", 0, false},
		{"config set requirepass new -a old", 0, false},
		{"restore b --replace --keys-only -a new", 0, false},
		{"restore b --replace -a new", 0, true},
	} {
		exit, out, stderr := tool(append(strings.Fields(step.line), "-p", p.port)...)
		if out += stderr; exit != step.exit || strings.Contains(out, "will replace the password of your own user") != step.warns {
			t.Fatalf("%+v: exit %d\n%s", step, exit, out)
		}
	}
}

func TestMixedPersistence(t *testing.T) {
	const log, save, none = cluster.PersistenceLog, cluster.PersistenceSave, cluster.PersistenceNone
	for modes, want := range map[[2]string]bool{
		{log, log}: false, {log, none}: true, {log, save}: true, {save, none}: true,
	} {
		s := cluster.Status{Nodes: []cluster.NodeStatus{{ID: "unreachable"}}}
		for _, mode := range modes {
			s.Nodes = append(s.Nodes, cluster.NodeStatus{Answers: true, Vitals: cluster.Vitals{Persistence: mode}})
		}
		if got := s.MixedPersistence(); (got != "") != want {
			t.Errorf("%q: got %q", modes, got)
		}
	}
}
