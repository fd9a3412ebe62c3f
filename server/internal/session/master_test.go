package session_test

import (
	"net"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/internal/session"
	"github.com/cachedserver/cached/server/replicate"
)

// A replica's connection to its master is a client too, which comes back.
func TestClientKillMeansTheMasterToo(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	leads, follows := start(t), start(t)
	master, replica := dial(t, leads), dial(t, follows)
	addr := leads.Addrs()[0]
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	connected := func() bool { return follows.Master.State() == replicate.Connected }
	replica.Expect("REPLICAOF "+host+" "+port, "OK")
	servertest.Eventually(t, "the replica follows", connected)
	link := follows.Master.Link()
	replica.Expect("CLIENT KILL TYPE normal", "(integer) 0", "CLIENT KILL ADDR "+addr+" TYPE master", "(integer) 1")
	servertest.Eventually(t, "the replica goes on where it was", func() bool { return connected() && link.Figures().Partial == 1 })
	replica.Expect("CLIENT KILL "+addr, "OK")
	master.Expect("SET k v", "OK")
	replica.eventually("GET k", "v")
}

// Who waits for an element when its node becomes a replica takes none of the master's.
func TestWaitsEndWhenTheNodeFollows(t *testing.T) {
	leads, follows := start(t), start(t)
	host, port, err := net.SplitHostPort(leads.Addrs()[0])
	if err != nil {
		t.Fatal(err)
	}
	waits, replica, master := dial(t, follows), dial(t, follows), dial(t, leads)
	waits.Send("BLPOP l 0")
	servertest.Eventually(t, "a client waits", func() bool { return follows.Blocked.Load() == 1 })
	replica.Expect("REPLICAOF "+host+" "+port, "OK")
	if got := string(waits.Reply().Str); got != string(session.ErrNowReplica) {
		t.Errorf("BLPOP: %q", got)
	}
	if _, err := waits.Dec.Read(); err == nil {
		t.Error("its connection is still open")
	}
	servertest.Eventually(t, "the replica follows", func() bool { return follows.Master.State() == replicate.Connected })
	master.Expect("RPUSH l a", "(integer) 1")
	replica.eventually("LINDEX l 0", "a")
	if got := replica.Text("INFO commandstats"); !strings.Contains(got, "cmdstat_rpush:calls=1,") {
		t.Errorf("what the master sent is not counted: %s", got)
	}
}

// followed starts a master and a node that follows it.
func followed(t *testing.T) (master, replica *client, follows *Server) {
	t.Helper()
	leads := start(t, "--enable-debug-command", "yes")
	follows = start(t)
	host, port, err := net.SplitHostPort(leads.Addrs()[0])
	if err != nil {
		t.Fatal(err)
	}
	master, replica = dial(t, leads), dial(t, follows)
	replica.Expect("REPLICAOF "+host+" "+port, "OK")
	servertest.Eventually(t, "the replica follows", func() bool { return follows.Master.State() == replicate.Connected })
	return master, replica, follows
}

func TestAReplicaKeepsNamespaces(t *testing.T) {
	t.Parallel()
	master, replica, follows := followed(t)
	for _, c := range []*client{master, replica} {
		c.Expect("ACL SETUSER shop on nopass ~* &* +@all namespace=shop", "OK", "AUTH shop x", "OK")
	}
	outsider := dial(t, follows)
	outsider.Do("PSUBSCRIBE *")
	replica.Do("SUBSCRIBE news")

	master.Do("PUBLISH news hello")
	if got := replica.Reply().Elems; len(got) != 3 || string(got[1].Str) != "news" {
		t.Errorf("the replica's subscriber received %v", got)
	}
	if got := outsider.Do("PING").Elems; len(got) != 2 {
		t.Errorf("a subscriber in another namespace received %v", got)
	}
}

func TestAReplicaCountsWhatFails(t *testing.T) {
	t.Parallel()
	master, replica, follows := followed(t)
	master.Expect("DEBUG REPLICATE SET k v", "OK", "DEBUG REPLICATE LPUSH k v", "OK", "EXISTS k", "(integer) 0")
	replica.eventually("GET k", "v")
	servertest.Eventually(t, "the replica counts the failure", func() bool { return follows.Master.Failures() == 1 })
}

// A replica without a write is no copy: the link ends and says why, unless it is told to go on.
func TestTheLinkEndsAtACommandThatIsNotKnown(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	for _, command := range []string{"nosuch k", "XADD s NOSUCH MAXLEN 4 1-1 f v", "BITOP NOSUCH k k"} {
		master, replica, follows := followed(t)
		name, _, _ := strings.Cut(command, " ")
		master.Expect("DEBUG REPLICATE "+command, "OK", "SET later v", "OK")
		servertest.Eventually(t, "the link ends at "+name, func() bool {
			why := follows.Master.Link().Figures().Broken
			return why != nil && strings.Contains(why.Error(), name)
		})
		replica.Expect("EXISTS later", "(integer) 0", "CONFIG SET replica-skip-unknown-commands yes", "OK")
		replica.eventually("GET later", "v")
		if n := follows.Master.Failures(); n != 1 {
			t.Errorf("%s: %d commands were left out", name, n)
		}
	}
}

// What stands before such a command in a transaction is done, and must not be done again.
func TestAHalfUnderstoodTransactionIsNotRepeated(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	master, replica, follows := followed(t)
	for _, command := range []string{"MULTI", "INCR n", "BITOP NOSUCH k k", "INCR n", "EXEC"} {
		master.Expect("DEBUG REPLICATE "+command, "OK")
	}
	servertest.Eventually(t, "the link ends for good", func() bool {
		why := follows.Master.Link().Figures().Broken
		return why != nil && strings.Contains(why.Error(), "replication is blocked by a failed command")
	})
	replica.Expect("GET n", "1")
}

func TestNewerCommandsOfAMasterAreApplied(t *testing.T) {
	t.Parallel()
	master, replica, follows := followed(t)
	for _, command := range []string{"MSETEX 2 a 1 b 2 KEEPTTL", "SET c 3 IFEQ 2", "DELEX a", "XCFGSET s IDMP-DURATION 9", "MULTI", "SET d 1", "MSETEX 1 d 2", "EXEC",
		"XADD q 1-1 f v", "XADD q 2-1 f v", "XGROUP CREATE q g 0", "XCLAIM q g c 0 1-1 FORCE JUSTID", "MULTI", "SET d 2", "XACKDEL q g IDS 2 1-1 2-1", "EXEC", "SET last 1"} {
		master.Expect("DEBUG REPLICATE "+command, "OK")
	}
	replica.eventually("GET last", "1")
	replica.Expect("EXISTS a", "(integer) 0", "GET b", "2", "GET c", "3", "GET d", "2", "XLEN q", "(integer) 1")
	if n := follows.Master.Failures(); n != 0 {
		t.Errorf("%d commands failed", n)
	}
}

// A log that Redis wrote is read as if a master had sent it.
func TestALogWithACommandThatIsNotKnown(t *testing.T) {
	t.Parallel()
	srv := start(t)
	c := dial(t, srv)
	log := "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n*2\r\n$6\r\nNOSUCH\r\n$1\r\na\r\n*3\r\n$3\r\nSET\r\n$1\r\nb\r\n$1\r\n1\r\n"
	if _, err := srv.Master.Replay(strings.NewReader(log)); err == nil || !strings.Contains(err.Error(), "NOSUCH") {
		t.Errorf("it is read: %v", err)
	}
	c.Expect("EXISTS b", "(integer) 0", "CONFIG SET replica-skip-unknown-commands yes", "OK")
	if _, err := srv.Master.Replay(strings.NewReader(log)); err != nil {
		t.Error(err)
	}
	c.Expect("GET b", "1")
}
