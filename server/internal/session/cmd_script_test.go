package session_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/internal/servertest"
)

// eventually asks until the reply's text begins as wanted.
func (c *client) eventually(command, want string) {
	c.T.Helper()
	got := ""
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(time.Millisecond) {
		if got = c.Text(command); strings.HasPrefix(got, want) {
			return
		}
	}
	c.T.Fatalf("%s: %q, want %q", command, got, want)
}

func TestOthersHearBusyAndPingIsAnswered(t *testing.T) {
	srv := start(t, "--busy-reply-threshold", "50")
	one, two := dial(t, srv), dial(t, srv)
	two.Expect("SET a 1", "OK")
	one.Send(`EVAL "local any = 'a' while true do redis.call('get', any) end" 0`) // it may hold all stripes
	two.eventually("GET a", "BUSY")
	for range 100 {
		two.Expect("PING", "PONG")
	}
	two.Expect("SET a 2", string(protocol.ErrBusy), "EVAL 'return 1' 0", string(protocol.ErrBusy))
	if got := two.Text("CLIENT LIST"); !strings.Contains(got, "cmd=eval") {
		t.Errorf("CLIENT LIST: %q", got)
	}
	two.Expect("SCRIPT KILL", "OK")
	if got := string(one.Reply().Str); !strings.Contains(got, "Script killed by user with SCRIPT KILL") {
		t.Errorf("%q", got)
	}
	two.Expect("GET a", "1", "SCRIPT KILL", string(scripting.ErrNotBusy), "FUNCTION KILL", string(scripting.ErrNotBusy))
}

func TestCommandsWaitForAScriptThatIsNotYetLate(t *testing.T) {
	srv := start(t)
	one, two := dial(t, srv), dial(t, srv)
	one.Send(`EVAL "for i = 1, 3000000 do end redis.call('set', 'a', 'script') return 1" 0`)
	two.eventually("INFO server", "# Server") // answered whenever it is let through
	two.Send("SET a other", "GET a")
	one.Reply()
	two.Reply()
	if got := string(two.Reply().Str); got != "other" {
		t.Errorf("a is %q", got)
	}
	one.Expect("GET a", "other")
}

func TestAScriptHoldsUpItsOwnKeysOnly(t *testing.T) {
	srv := startWide(t, "--maxmemory", "8gb", "--busy-reply-threshold", "0")
	mine, other := "a", "b"
	for i := 0; srv.Keyspace.StripeOf(0, []byte(mine)) == srv.Keyspace.StripeOf(0, []byte(other)); i++ {
		other = fmt.Sprint("b", i)
	}
	one, two, three := dial(t, srv), dial(t, srv), dial(t, srv)
	one.Send(`EVAL "while true do redis.call('get', KEYS[1]) end" 1 ` + mine)
	servertest.Eventually(t, "a script runs", func() bool { return srv.Scripts.Reservations() == 1 })
	for range 50 {
		two.Expect("SET "+other+" 1", "OK", "GET "+other, "1", "PING", "PONG")
	}
	loop := `EVAL "for i = 1, tonumber(ARGV[1]) do redis.call('incr', KEYS[1]) end return redis.call('get', KEYS[1])" 1 `
	two.Expect(loop+other+" 1000", "1001") // on another worker
	three.Send("GET " + mine)
	servertest.Eventually(t, "who needs its key waits", func() bool {
		return srv.Sessions().Waits()["script"].Waiting == 1
	})
	two.Expect(loop+other+" 1000", "2001", "SCRIPT KILL", "OK")
	if r := one.Reply(); !strings.Contains(string(r.Str), "killed") {
		t.Errorf("%q", r.Str)
	}
	if r := three.Reply(); r.Kind != protocol.NullKind {
		t.Errorf("%v", r)
	}
	two.Expect("DBSIZE", "(integer) 1")
}

func TestAScriptThatHasWrittenIsNotKilled(t *testing.T) {
	srv := start(t, "--busy-reply-threshold", "20")
	srv.Scripts.Grace = 50 * time.Millisecond
	one, two := dial(t, srv), dial(t, srv)
	for again := true; again; { // one that has not got to its write yet, on a busy machine, is killed
		one.Send(`EVAL "redis.call('set', KEYS[1], 1) while true do end" 1 a`)
		two.eventually("GET a", "BUSY")
		two.Send("SCRIPT KILL")
		if again = string(two.Reply().Str) == "OK"; again {
			one.Reply()
		}
	}
	two.Expect("SCRIPT KILL", string(scripting.ErrUnkillable), "FUNCTION KILL", string(protocol.ErrBusy), "PING", "PONG")
	srv.Scripts.Close() // as the end of the node does
	one.Reply()
	two.Expect("GET a", "1")
}

func TestAFunctionIsKilledByFunctionKill(t *testing.T) {
	srv := start(t, "--busy-reply-threshold", "20")
	one, two := dial(t, srv), dial(t, srv)
	two.Expect(`FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function() while true do end end)"`, "l")
	one.Send("FCALL f 0")
	two.eventually("GET a", "BUSY")
	two.Expect("SCRIPT KILL", string(scripting.ErrBusyFunction))
	if got := two.Do("FUNCTION STATS"); len(got.Elems) < 2 || len(got.Elems[1].Elems) != 6 || string(got.Elems[1].Elems[1].Str) != "f" {
		t.Errorf("FUNCTION STATS: %v", got)
	}
	two.Expect("FUNCTION KILL", "OK")
	if got := string(one.Reply().Str); !strings.Contains(got, "killed") {
		t.Errorf("%q", got)
	}
}

func TestRepliesOfScriptsKeepTheirPlaceInAPipeline(t *testing.T) {
	srv := start(t)
	c := dial(t, srv)
	long := `EVAL "for i = 1, tonumber(ARGV[1]) do end return ARGV[2]" 0 `
	var want []string
	for i := range 40 {
		c.Send(fmt.Sprint("ECHO e", i), fmt.Sprint(long, (i%4)*400_000, " s", i), fmt.Sprintf(`EVAL "return 'q%d'" 0`, i))
		want = append(want, fmt.Sprint("e", i), fmt.Sprint("s", i), fmt.Sprint("q", i))
	}
	for _, w := range want {
		if got := string(c.Reply().Str); got != w {
			t.Fatalf("%q, want %q", got, w)
		}
	}
}

func TestScriptsAreAtomicAmongManyClients(t *testing.T) {
	srv := startWide(t)
	const clients, rounds = 6, 60
	done := make(chan struct{})
	for n := range clients {
		c := dial(t, srv)
		go func() {
			defer func() { done <- struct{}{} }()
			for range rounds {
				switch n % 3 {
				case 0: // undeclared keys
					c.Send(`EVAL "for i = 1, 2 do local v = tonumber(redis.call('get', 'n' .. i) or 0) redis.call('set', 'n' .. i, v + 1) end return 1" 0`)
				case 1: // declared keys, a loop
					c.Send(`EVAL "for i = 1, 2 do local v = tonumber(redis.call('get', KEYS[i]) or 0) redis.call('set', KEYS[i], v + 1) end return 1" 2 n1 n2`)
				case 2: // straight
					c.Send(`EVAL "redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])" 2 n1 n2`)
				}
				if r := c.Reply(); r.Kind == protocol.ErrorKind {
					t.Errorf("%s", r.Str)
				}
			}
		}()
	}
	for range clients {
		<-done
	}
	dial(t, srv).Expect("GET n1", fmt.Sprint(clients*rounds), "GET n2", fmt.Sprint(clients*rounds))
}

func TestScriptsWithinATransaction(t *testing.T) {
	srv := start(t)
	c := dial(t, srv)
	c.Expect("MULTI", "OK", `EVAL "for i = 1, 3 do redis.call('incr', KEYS[1]) end return redis.call('get', KEYS[1])" 1 n`, "QUEUED", "GET n", "QUEUED")
	if r := c.Do("EXEC"); len(r.Elems) != 2 || string(r.Elems[0].Str) != "3" || string(r.Elems[1].Str) != "3" {
		t.Errorf("%v", r)
	}
}

func TestAScriptHasItsCallersRights(t *testing.T) {
	srv := start(t)
	root := dial(t, srv)
	root.Expect("ACL SETUSER bob on >pw ~mine:* +@all -del", "OK", "SET yours 1", "OK", "SET mine:1 2", "OK")
	c := dial(t, srv)
	c.Expect("AUTH bob pw", "OK", `EVAL "return redis.call('get', KEYS[1])" 1 mine:1`, "2")
	for _, body := range []string{"redis.call('get', 'yours')", "redis.call('del', 'mine:1')", "redis.call('set', 'yours', 1)"} {
		if got := c.Text(`EVAL "return ` + body + `" 0`); !strings.Contains(got, "ACL failure in script") {
			t.Errorf("%s: %q", body, got)
		}
	}
	if r := c.Do(`EVAL "return {redis.acl_check_cmd('get', 'mine:1'), redis.acl_check_cmd('get', 'yours')}" 0`); len(r.Elems) != 2 || r.Elems[0].Int != 1 || r.Elems[1].Kind != protocol.NullKind {
		t.Errorf("acl_check_cmd: %v", r)
	}
}

func TestTheNodeClosesThoughAScriptRuns(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	srv := start(t)
	srv.Scripts.Grace = 50 * time.Millisecond
	c := dial(t, srv)
	c.Send(`EVAL "redis.call('set', 'a', 1) while true do end" 0`)
	time.Sleep(20 * time.Millisecond)
	// start's cleanup closes the node: it must not hang.
}
