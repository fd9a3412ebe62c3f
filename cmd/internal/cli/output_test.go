package cli

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
)

// TestToolsTellPeopleAndPrograms runs each tool that a node alone can answer, in both forms.
func TestToolsTellPeopleAndPrograms(t *testing.T) {
	p := startProcess(t, "--http-port", "0")
	if got := p.say("SET mine 1"); got != "+OK" {
		t.Fatal(got)
	}
	at := []string{"--addr", "127.0.0.1:" + p.port}
	for _, c := range []struct {
		args []string
		want string // in the table
	}{
		{append([]string{"hotkeys"}, at...), "per second"},
		{append([]string{"prefixes"}, at...), "quota"},
		{append([]string{"bigkeys"}, at...), `"mine"`},
		{append([]string{"explain", "mine"}, at...), "exists"},
		{append([]string{"top", "--once"}, at...), "requests/s"},
		{append([]string{"config", "show"}, at...), "--maxmemory"},
		{append([]string{"doctor"}, at...), "checks need attention"},
		{append([]string{"bench", "--duration", "100ms", "--keys", "100"}, at...), "REQUESTS/S"},
		{append([]string{"support-bundle", "--file", filepath.Join(t.TempDir(), "text")}, at...), "files"},
		{[]string{"version"}, "cached 0."},
		{[]string{"secret", "--new"}, "cs1-"},
		{[]string{"check-config"}, "ok"},
	} {
		if exit, out, err := tool(c.args...); exit != 0 && c.args[0] != "doctor" || !strings.Contains(out, c.want) || err != "" {
			t.Errorf("%v: exit %d: no %q in %s%s", c.args, exit, c.want, out, err)
		}
		if c.args[0] == "support-bundle" {
			c.args[2] += ".json" // it overwrites nothing
		}
		if _, out, err := tool(append(c.args, "--output", "json")...); !json.Valid([]byte(out)) || err != "" {
			t.Errorf("%v: no JSON: %s%s", c.args, out, err)
		}
	}
	if got := p.say("DBSIZE"); got != ":1" {
		t.Errorf("after all that %s keys are there, and one was", got)
	}
}

func TestReportsEscapeTheTextOfUsers(t *testing.T) {
	const name = "x\x1b[2J\nok\u202e"
	found := []finding{{Level: levelWarning, About: name, What: name, Remedy: name}}
	for _, r := range []report{&diagnosis{Findings: found}, origins{{Name: "dir", Value: name, From: name}}} {
		var out strings.Builder
		if err := r.writeTable(&out, style{}); err != nil {
			t.Fatal(err)
		}
		if text := out.String(); strings.ContainsAny(text, "\x1b\u202e") || strings.Contains(text, "\nok") || !strings.Contains(text, `x\x1b[2J\nok`) {
			t.Errorf("%T wrote %q", r, text)
		}
	}
}
