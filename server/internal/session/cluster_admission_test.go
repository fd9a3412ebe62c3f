package session_test

import (
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// outsider is a node that has not joined its cluster.
func outsider(t *testing.T) *Server {
	t.Helper()
	return start(t, "--cluster-enabled", "yes", "--partitions", "16", "--cluster-write-timeout", "3600")
}

// Who is of no cluster yet has its clients wait, and says why in the end. What it can
// tell of itself it tells at once.
func TestANodeOfNoClusterSaysWhy(t *testing.T) {
	srv := outsider(t)
	early, c := dial(t, srv), dial(t, srv)
	early.Send("GET k", "DEL k")
	for _, line := range []string{"PING", "CLIENT GETNAME", "CLUSTER KEYSLOT k", "COMMAND COUNT", "INFO server", "TIME"} {
		if got := c.Text(line); strings.HasPrefix(got, "CLUSTERDOWN") {
			t.Errorf("%s: %s", line, got)
		}
	}
	srv.Joining.Close(time.Nanosecond) // as after cluster-write-timeout
	const why = "CLUSTERDOWN This node is not a member of its cluster yet"
	const loading = "LOADING The dataset is unavailable: " + why
	for range 2 {
		if got := string(early.Reply().Str); !strings.HasPrefix(got, loading) {
			t.Errorf("who came early: %s", got)
		}
	}
	for _, line := range []string{"SET k v", "EVAL 'return 1' 0", "AUTH secret"} {
		if got := c.Text(line); !strings.HasPrefix(got, loading) {
			t.Errorf("%s: %s", line, got)
		}
	}
	for _, line := range []string{"CONFIG SET maxmemory 1gb", "CONFIG GET *", "ACL LIST", "MONITOR"} {
		if got := c.Text(line); !strings.HasPrefix(got, why) {
			t.Errorf("%s: %s", line, got)
		}
	}
	if got := c.Text("NOSUCH"); !strings.Contains(got, "unknown command") {
		t.Errorf("a command that is none: %s", got)
	}
}

func TestTransactionAbortsIfItsNodeJoinsHalfway(t *testing.T) {
	srv := outsider(t)
	srv.Joining.Close(time.Nanosecond)
	c := dial(t, srv)
	c.Expect("MULTI", "OK")
	c.Text("DECR a")
	srv.Joining.Open()
	c.Expect("INCR b", "QUEUED")
	if got := c.Text("EXEC"); !strings.HasPrefix(got, "EXECABORT") {
		t.Errorf("EXEC returned %s", got)
	}
}

// Rights that were given to a user before the node was away are not those of today: who
// logged in by them has to log in again.
func TestSessionsFromBeforeAreClosedWithTheirRights(t *testing.T) {
	srv := outsider(t)
	adopt := srv.Cluster.Metadata.Adopt
	adoptUsers := func(version uint64, users map[string]string) {
		s := meta.New()
		s.Version, s.Users = version, users
		adopt(s)
	}
	adoptUsers(1, map[string]string{"bob": "on >old ~* +@all", "eve": "on >old ~* +@all"})
	bob, eve, anybody := dial(t, srv), dial(t, srv), dial(t, srv)
	bob.Expect("AUTH bob old", "OK")
	eve.Expect("AUTH eve old", "OK")
	anybody.Expect("PING", "PONG")
	adoptUsers(2, map[string]string{"bob": "on >new ~* +@all", "eve": "on >old ~* +@all"})
	if !bob.Gone() {
		t.Error("who logged in by an old password goes on")
	}
	eve.Expect("PING", "PONG")
	anybody.Expect("PING", "PONG")

	srv.Joining.Open()
	adoptUsers(3, map[string]string{"bob": "on >new ~* +@all", "eve": "on >newer ~* +@all"})
	eve.Expect("ACL WHOAMI", "eve") // as in Redis: a password is asked for once
	adoptUsers(4, map[string]string{"bob": "", "eve": "on >newer ~* +@all"})
	again := dial(t, srv)
	if got := again.Text("AUTH bob new"); !strings.HasPrefix(got, "WRONGPASS") {
		t.Errorf("a user that is gone: %s", got)
	}
}
