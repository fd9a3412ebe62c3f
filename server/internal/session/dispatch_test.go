package session_test

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
)

// TestTheFirstCheckDecides pins the order in which Redis checks a command that several reasons
// speak against.
func TestTheFirstCheckDecides(t *testing.T) {
	srv := start(t, "--maxmemory-policy", "noeviction")
	admin, c := dial(t, srv), dial(t, srv)
	admin.Expect(
		"SET k v", "OK", "CONFIG SET maxmemory 1", "OK",
		"ACL SETUSER reader on >p ~* &* +@read +auth +subscribe +multi", "OK",
		"ACL SETUSER writer on >p ~* &* +@all", "OK",
	)
	c.Expect(
		"AUTH reader p", "OK",
		"SET k", "ERR wrong number of arguments for 'set' command",
		"SET k w", "NOPERM User reader has no permissions to run the 'set' command",
		"AUTH writer p", "OK",
		"SET k w", string(protocol.ErrOOM),
		"MULTI", "OK", "SET k w", string(protocol.ErrOOM), "DISCARD", "OK",
	)
	c.Send("SUBSCRIBE ch")
	c.Reply()
	c.Expect("SET k w", string(protocol.ErrOOM))
	if got := c.Text("GET k"); !strings.Contains(got, "SUBSCRIBE") {
		t.Errorf("GET of a subscriber: %s", got)
	}
}

// benchmarkDispatch measures a command from the checks before it to its reply, without
// the network.
func benchmarkDispatch(b *testing.B, args ...string) {
	srv := start(b)
	var out protocol.Writer
	dispatch := srv.Sessions().Detached().Dispatcher(&out)
	words := make([][]byte, len(args))
	for i, a := range args {
		words[i] = []byte(a)
	}
	dispatch([][]byte{[]byte("SET"), []byte("key:123"), []byte("0123456789")})
	b.ReportAllocs()
	for b.Loop() {
		out.Truncate(0)
		dispatch(words)
	}
}

func BenchmarkDispatchSet(b *testing.B) { benchmarkDispatch(b, "SET", "key:123", "0123456789") }
func BenchmarkDispatchGet(b *testing.B) { benchmarkDispatch(b, "GET", "key:123") }

func TestBodyOfHTTPRequestIsNotExecuted(t *testing.T) {
	srv := buildWith(t, Options{AnyPort: true})
	if err := srv.Listen(); err != nil {
		t.Fatal(err)
	}
	for _, method := range []string{"POST", "PUT"} {
		c := dial(t, srv)
		c.Send(method+" / HTTP/1.1", "Host: localhost", "SET "+method+" 1")
		if !c.Gone() {
			t.Fatalf("%s: the client is still connected", method)
		}
		c = dial(t, srv)
		c.Send("EXISTS " + method)
		if c.Reply().Int != 0 {
			t.Errorf("%s: the command in the request body was executed", method)
		}
	}
}
