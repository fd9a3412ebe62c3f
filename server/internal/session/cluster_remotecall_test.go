package session_test

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cachedserver/cached/server/internal/servertest"
)

func TestForwardedScriptNamesItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logBuffer
		v := newVirtual(t, 3, "--partitions", "auto", "--audit-log", "yes")
		v.adjust = func(_ int, o *Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) }
		v.start()
		defer v.close()
		v.clients[0].Expect("ACL SETUSER app on >secret ~* +@all -del", "OK")
		for i := range v.servers {
			if !denialNamesClient(v, i, &log) {
				t.Errorf("the denial does not name the client of node %d", i)
			}
		}
	})
}

// denialNamesClient runs a script through node i that calls a forbidden command. It reports whether the audit log has
// the client's address, and ACL LOG its address and name.
func denialNamesClient(v *virtualNodes, i int, log *logBuffer) bool {
	c := newClient(v.t, v.ports[i].Dial())
	servertest.Eventually(v.t, "the user reaches the node", func() bool { return strings.Contains(c.Text("ACL USERS"), "app") })
	for _, admin := range v.clients {
		admin.Expect("ACL LOG RESET", "OK")
	}
	c.Expect("AUTH app secret", "OK", "CLIENT SETNAME billing", "OK")
	addr := strings.Fields(c.Text("CLIENT INFO"))[1]
	log.take()
	if got := c.Text(`EVAL "redis.call('SET', KEYS[1], 1) return redis.call('DEL', KEYS[1])" 1 invoice`); !strings.Contains(got, "no permissions") {
		v.t.Errorf("node %d replied %q", i, got)
	}
	audited := slices.ContainsFunc(strings.Split(log.take(), "\n"), func(line string) bool {
		return strings.Contains(line, "audit: denied") && strings.Contains(line, strings.TrimPrefix(addr, "addr="))
	})
	return audited && slices.ContainsFunc(v.clients, func(admin *client) bool {
		entries := admin.Text("ACL LOG")
		return strings.Contains(entries, " "+addr+" ") && strings.Contains(entries, " name=billing ")
	})
}
