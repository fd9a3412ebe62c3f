package cli

import (
	"strings"
	"testing"
)

func connectTo(t *testing.T, p *process) *asked {
	t.Helper()
	p.say("PING")
	a, err := (&target{addr: "127.0.0.1:" + p.port}).dial()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.close)
	return a
}

// mustAsk runs commands and returns the text of the last reply.
func mustAsk(t *testing.T, a *asked, commands ...string) (last string) {
	t.Helper()
	for _, command := range commands {
		r, err := a.ask(strings.Fields(command)...)
		if err != nil {
			t.Fatalf("%.80s: %v", command, err)
		}
		last = string(r.Str)
	}
	return last
}

func expectRefusal(t *testing.T, a *asked, command, want string) {
	t.Helper()
	if _, err := a.ask(strings.Fields(command)...); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s: %v, want %q", command, err, want)
	}
}

func TestDeleteRemovesOnlyMatchingKeys(t *testing.T) {
	a := connectTo(t, startProcess(t, "--http-port", "0"))
	mustAsk(t, a, "SET a:1 kept", "SELECT 2", "MSET a:1 v a:2 v b:\x1b v", "HSET a:3 f v")
	for _, step := range [][2]string{
		{"b:* --dry-run", `b:\x1b`},
		{"* --type rejson-rl", "Deleted 0 keys."},
		{"a:* --type hash", "Deleted 1 key."},
		{"a:* --count 1", "Deleted 2 keys."},
		{"* --dry-run", `b:\x1b`},
		{"* --dry-run --db 0", "a:1"},
	} {
		if got := said(t, strings.Fields("delete -u redis://"+a.addr+"/2 "+step[0])...); got != step[1]+"\n" {
			t.Errorf("delete %s printed %q, want %q", step[0], got, step[1])
		}
	}
	var out strings.Builder
	exit := run([]string{"delete", "*", "--type", "strings", "--addr", a.addr}, streams{nil, &out, &out})
	if exit == 0 || !strings.Contains(out.String(), "the types are string, list") {
		t.Errorf("delete --type strings: exit status %d: %s", exit, &out)
	}
	expectRefusal(t, a, "RM 0 MATCH", "syntax error")
	expectRefusal(t, a, "RM 0 COUNT 0", "syntax error")
	expectRefusal(t, a, "RM b:*", "invalid cursor")
	expectRefusal(t, a, "EVAL redis.call('RM',0) 0", "not allowed")
	mustAsk(t, a, "MULTI")
	expectRefusal(t, a, "RM 0", "not allowed")
}
