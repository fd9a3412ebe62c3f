package session_test

import (
	"fmt"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/internal/session"
)

func TestUnknownCommandsAndWrongArityAreAnsweredInRedisWords(t *testing.T) {
	c := dial(t, start(t))
	c.Expect(
		"FOO bar 'b z'", "ERR unknown command 'FOO', with args beginning with: 'bar' 'b z' ",
		"GET", "ERR wrong number of arguments for 'get' command",
		"CONFIG GET", "ERR wrong number of arguments for 'config|get' command",
		"CLIENT FOO", "ERR unknown subcommand 'FOO'. Try CLIENT HELP.",
		"PING", "PONG",
	)
}

func TestNothingRunsBeforeTheLogin(t *testing.T) {
	c := dial(t, start(t, "--requirepass", "secret"))
	c.Expect(
		"GET a", "NOAUTH Authentication required.",
		"PING", "NOAUTH Authentication required.",
		"FOO", "ERR unknown command 'FOO', with args beginning with: ",
		"AUTH wrong", "WRONGPASS invalid username-password pair or user is disabled.",
		"AUTH nobody secret", "WRONGPASS invalid username-password pair or user is disabled.",
		"HELLO 3", string(session.ErrHelloNoAuth),
		"AUTH secret", "OK",
		"SET a b", "OK",
		"RESET", "RESET",
		"GET a", "NOAUTH Authentication required.",
		"AUTH default secret", "OK",
		"GET a", "b",
		"QUIT", "OK",
	)
	if !c.Gone() {
		t.Error("QUIT left the connection open")
	}
}

func TestStrangersMaySendLittle(t *testing.T) {
	c := dial(t, start(t, "--requirepass", "secret"))
	c.Conn.Write([]byte("*100\r\n"))
	if got := string(c.Reply().Str); got != "ERR Protocol error: unauthenticated multibulk length" {
		t.Errorf("got %q", got)
	}
	if !c.Gone() {
		t.Error("a protocol error left the connection open")
	}
}

func TestWritesAreRefusedWhenMemoryIsFullAndNothingMayGo(t *testing.T) {
	srv := start(t, "--maxmemory-policy", "noeviction")
	c := dial(t, srv)
	c.Expect("SET a 1", "OK", "CONFIG SET maxmemory 1", "OK")
	c.Expect(
		"SET b 2", "OOM command not allowed when used memory > 'maxmemory'.",
		"GET a", "1",
		"DEL a", "(integer) 1",
		"CONFIG SET maxmemory 0", "OK",
		"SET b 2", "OK",
	)
	if got := c.Info("errorstat_OOM"); got != "count=1" {
		t.Errorf("errorstat_OOM = %q", got)
	}
	if got := c.Info("cmdstat_set"); !strings.HasSuffix(got, "rejected_calls=1,failed_calls=0") {
		t.Errorf("cmdstat_set = %q", got)
	}
}

func TestAFullCacheEvictsAndGoesOn(t *testing.T) {
	suite.Extended(t)
	srv := start(t, "--maxmemory", "32mb", "--maxmemory-policy", "allkeys-lru")
	c := dial(t, srv)
	value := strings.Repeat("v", 10_000)
	for n := range 50 {
		var batch []string
		for i := range 100 {
			batch = append(batch, fmt.Sprint("SET key:", n, ":", strings.Repeat("x", i), " ", value))
		}
		c.Send(batch...)
		for range batch {
			if r := c.Reply(); string(r.Str) != "OK" {
				t.Fatalf("SET: %q", r.Str)
			}
		}
	}
	if evicted := c.Info("evicted_keys"); evicted == "0" || evicted == "" {
		t.Errorf("evicted_keys = %q", evicted)
	}
	servertest.Eventually(t, "the node is within its bound again", func() bool { return srv.Keyspace.Over() <= 0 })
}

func TestDebugNeedsToBeAllowed(t *testing.T) {
	dial(t, start(t)).Expect("DEBUG SLEEP 0", string(session.ErrDebugOff))
	dial(t, start(t, "--enable-debug-command", "local")).Expect("DEBUG SLEEP 0", "OK")
}

func TestBrowsersAreTurnedAway(t *testing.T) {
	for _, request := range []string{"POST / HTTP/1.1\r\n", "Host: example.org\r\n"} {
		c := dial(t, start(t))
		c.Conn.Write([]byte(request))
		if !c.Gone() {
			t.Errorf("%q: still connected", request)
		}
	}
}

func TestAHandlerThatPanicsIsToldAndTheNodeGoesOn(t *testing.T) {
	srv := start(t, "--enable-debug-command", "yes")
	c := dial(t, srv)
	c.Expect("DEBUG PANIC", "ERR internal error: the command was stopped before it changed anything", "PING", "PONG")
}

func TestASlowCommandAloneEntersTheSlowLog(t *testing.T) {
	srv := start(t, "--maxmemory", "1gb")
	c := dial(t, srv)
	c.Expect("SET k "+strings.Repeat("v", 20_000_000), "OK")
	srv.Counters.Slowlog.SetThreshold(1000)                        // 1 ms; from there on calls are timed in runs
	c.Send("SLOWLOG RESET", "APPEND k "+strings.Repeat("v", 5000)) // the string is copied to where it has room
	c.AwaitReplies("OK", "(integer) 20005000")
	if r := c.Do("SLOWLOG GET"); len(r.Elems) == 0 || string(r.Elems[0].Elems[3].Elems[0].Str) != "APPEND" {
		t.Errorf("SLOWLOG GET: %v", r)
	}
}

func TestShrinkingTheCacheHoldsNobodyUp(t *testing.T) {
	srv := start(t, "--maxmemory", "1gb", "--maxmemory-policy", "allkeys-lru", "--enable-debug-command", "yes")
	writer, other := dial(t, srv), dial(t, srv)
	writer.Expect("DEBUG POPULATE 40000 key 2500", "OK", "DBSIZE", "(integer) 40000")
	debug.FreeOSMemory()
	servertest.Eventually(t, "what other tests left in the Go heap is not charged", func() bool { return srv.Keyspace.Memory().External < 16<<20 })
	srv.PauseCron(true) // the writer has to make the room itself
	writer.Expect("CONFIG SET maxmemory 64mb", "OK")
	writer.Send("SET a b")
	other.Expect("PING", "PONG", "GET nothing", "(nil)")
	if got := string(writer.Reply().Str); got != "OK" {
		t.Errorf("SET: %q", got)
	}
	if keys := srv.Keyspace.Memory().Keys; keys > 27_000 {
		t.Errorf("%d keys are left", keys)
	}
}
