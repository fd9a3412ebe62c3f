package server

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/config"
)

func TestDisabledCommandsAreUnknown(t *testing.T) {
	c := dial(t, start(t, "--rename-command", "flushall", "", "--rename-command", "OBJECT", ""))
	c.Expect("SET k 1", "OK", "ACL SETUSER u +flushall", "OK")
	for _, step := range [][2]string{
		{"FLUSHALL", "unknown command 'FLUSHALL'"},
		{"OBJECT ENCODING k", "unknown command 'OBJECT'"},
		{"MULTI", "OK"}, {"FLUSHALL", "unknown command"}, {"EXEC", "EXECABORT"},
		{"EVAL return(redis.call(ARGV[1])) 0 FLUSHALL", "Unknown Redis command"},
		{"COMMAND GETKEYS OBJECT ENCODING k", "Invalid command"},
	} {
		if got := c.Text(step[0]); !strings.Contains(got, step[1]) {
			t.Errorf("%s: got %s, want %s", step[0], got, step[1])
		}
	}
	for _, line := range []string{"COMMAND", "COMMAND LIST", "COMMAND INFO flushall object|encoding get", "COMMAND DOCS flushall get"} {
		for _, e := range c.Do(line).Elems {
			if len(e.Elems) > 0 {
				e = e.Elems[0]
			}
			if name := string(e.Str); name == "flushall" || strings.HasPrefix(name, "object") {
				t.Errorf("%s lists %s", line, name)
			}
		}
	}
	c.Expect("EXISTS k", "(integer) 1")
}

func TestDisablingAMisspelledCommandIsAnError(t *testing.T) {
	for name, errors := range map[string]int{"FLUSHAL": 1, "CONFIG|SET": 1, "FLUSHALL": 0, "VADD": 0} {
		if r := config.Check([]string{"--rename-command", name, ""}, nil, nil, CheckUsers); len(r.Faults) != errors {
			t.Errorf("%s: %s", name, r)
		}
	}
}

func TestLoggedCommandIsReplayedAfterItIsDisabled(t *testing.T) {
	dir := t.TempDir()
	open := func(t *testing.T, args ...string) *client {
		srv := start(t, append(args, "--dir", dir, "--appendonly", "yes")...)
		if err := srv.Recover(); err != nil {
			t.Fatal(err)
		}
		return dial(t, srv)
	}
	t.Run("write", func(t *testing.T) { open(t).Expect("SET a 1", "OK", "FLUSHALL", "OK", "SET b 1", "OK") })
	c := open(t, "--rename-command", "FLUSHALL", "", "--rename-command", "SET", "")
	c.Expect("EXISTS a", "(integer) 0", "EXISTS b", "(integer) 1")
}
