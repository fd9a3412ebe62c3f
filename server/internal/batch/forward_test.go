package batch

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/keypack"
	"github.com/cachedserver/cached/server/internal/request"
)

const returnOne = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db" // the hash of "return 1"

// billingCaller encodes the database, user, ID, address and name of a client.
const billingCaller = "\x00\x07default\x07\x09cluster:0\x07billing"

// kindsOfWork has one batch of each kind. The previous release sends and expects the same message.
var kindsOfWork = []struct {
	name    string
	submit  func(*connection)
	message string
}{
	{"transaction", func(c *connection) { c.exec("INCR k", "INFO") },
		"\x21\x82" + billingCaller + "\x00\x01\x02\x04INCR\x01k"},
	{"script", func(c *connection) { c.do(`EVAL "return 1" 1 k`) },
		"\x20\x82" + billingCaller + "\x00\x01\x04\x04EVAL\x08return 1\x011\x01k"},
	{"cached script", func(c *connection) {
		_, _ = c.srv.o.Scripts.Eval([]byte("return 1"))
		c.do("EVALSHA " + returnOne + " 0")
	}, "\x20\x82" + billingCaller + "\x00\x01\x03\x07EVALSHA\x28" + returnOne + "\x010\x28" + returnOne},
	{"spanning command", func(c *connection) { c.do("MSETNX a 1 b 2") },
		"\x20\x82" + billingCaller + "\x00\x01\x05\x06MSETNX\x01a\x011\x01b\x012"},
	{"pipeline", func(c *connection) {
		steps := c.pipeline()
		c.RunSteps(c.load(steps[0].Call), steps, nil)
	}, "\x30\x82" + billingCaller + "\x00\x04\x02\x04INCR\x01k\x01\x05MULTI\x02\x04INCR\x01k\x01\x04EXEC"},
	{"packed deletion", func(c *connection) {
		shares := keypack.NewLists(1)
		shares[0].Add([]byte("k"))
		c.DeletePacked(c.load(c.f.parse("DEL k")), shares)
	}, "\x31\x82" + billingCaller + "\x00\x01\x02\x03DEL" + string(pack.AppendBytes(nil, packedKey("k")))},
}

func packedKey(key string) []byte {
	shares := keypack.NewLists(1)
	shares[0].Add([]byte(key))
	return shares[0].Take()[0]
}

func TestForwardedFormIsStable(t *testing.T) {
	for _, kind := range kindsOfWork {
		t.Run(kind.name, func(t *testing.T) {
			f := newFixture(t)
			c := f.connect(ClientPort)
			c.caller.Rename(func(who *Identity) { who.Name = "billing" })
			f.expect(string(f.forwarded(func() { kind.submit(c) })), kind.message)
			if reply, err := f.serve([]byte(kind.message)); err != nil || reply == "" || request.IsErrorReply([]byte(reply)) {
				t.Errorf("replied %q, %v", reply, err)
			}
		})
	}
}

func TestCallerSurvivesForwarding(t *testing.T) {
	f := newFixture(t)
	c := f.connect(ClusterPort)
	c.caller.SetDB(9)
	c.caller.SetProto(3)
	c.caller.settings.SetNoTouch(true)
	name := strings.Repeat("n", maxForwardedName)
	c.caller.Rename(func(who *Identity) { who.Name = name + " is cut" })
	message := f.forwarded(func() { c.exec("INCR k") })
	leader := f.connect(ClientPort)
	if _, _, err := leader.Receive(message, 3, 0, 4, 5); err != nil {
		t.Fatal(err)
	}
	got := &leader.caller
	client, node := got.Origin()
	f.expect(fmt.Sprint(got.DB(), got.Proto(), client, node), "9 3 7 4")
	f.expect(fmt.Sprint(got.Forwarded(), got.OnClusterPort(), got.OneSlot(), got.settings.NoTouch()), "true true true true")
	f.expect(got.Identity().Name, name)
}

func TestLeaderNamesTheClientsAddress(t *testing.T) {
	f := newFixture(t)
	const message = "\x01\x82\x00\x07default\x07\x0c192.0.2.1:50\x00" + "\x00\x01\x02\x04INCR\x01k"
	leader := f.connect(ClientPort)
	if _, _, err := leader.Receive([]byte(message), 3, 0, 4, 5); err != nil {
		t.Fatal(err)
	}
	f.expect(leader.caller.Addr(), "192.0.2.1:50")
}

func TestEveryForwardedBatchKeepsItsNumberAndReturnsItsError(t *testing.T) {
	for _, kind := range kindsOfWork {
		t.Run(kind.name, func(t *testing.T) {
			f := newFixture(t)
			message := f.forwarded(func() { kind.submit(f.connect(ClientPort)) })
			refusal := protocol.Error("CLUSTERDOWN refused")
			f.transact = func(b *engine.Batch) {
				f.expect(fmt.Sprint(b.Home, b.Origin, b.Seq, b.Attempt.Reservation != nil), "3 4 5 true")
				b.Err = refusal
			}
			if _, err := f.serve(message); err != refusal {
				t.Errorf("the client's node got %v", err)
			}
		})
	}
}

func TestTruncatedMessageRunsNothing(t *testing.T) {
	f := newFixture(t)
	message := f.forwarded(func() { f.connect(ClientPort).exec("INCR k") })
	for n := range message {
		if reply, err := f.serve(message[:n]); err == nil {
			t.Errorf("%q: replied %q", message[:n], reply)
		}
	}
}

// TestAShippedTransactionGivesNoGuardBack: its guards were taken for a session of another
// node, which may send it again; one given back too often leaves another session's guard
// without anybody who notes what is modified.
func TestAShippedTransactionGivesNoGuardBack(t *testing.T) {
	f := newFixture(t)
	c := f.connect(ClientPort)
	c.watch("k")
	body := c.pack(&engine.Batch{Guards: c.Transaction().Guards()}, []request.Call{f.parse("SET k v")}, remoteExec)
	for i, want := range []string{"+OK", "*-1"} { // the second finds the key modified by the first
		reply, err := f.serve(body)
		if err != nil || !strings.Contains(reply, want) {
			t.Errorf("run %d: %q, %v", i, reply, err)
		}
		if n := f.Engine.Guards(); n != 1 {
			t.Errorf("%d guards are left after run %d, of one", n, i)
		}
	}
}

func TestRejectedRemoteCallNamesTheCause(t *testing.T) {
	f := newFixture(t)
	for body, want := range map[string]string{
		"\x00\x02\x00\x03bob":     `ACL user "bob" does not exist on the node that holds the keys`,
		"\x00\x02\x63\x07default": "database 99 does not exist on the node that holds the keys",
		"\x00\x02\x00\x07def":     errRemoteCall.Error(),
	} {
		if _, err := f.serve([]byte(body)); err == nil || err.Error() != want {
			t.Errorf("%q: got %v, want %s", body, err, want)
		}
	}
}
