package scripting

import (
	"bytes"
	"strconv"
	"testing"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/script"
	"github.com/cachedserver/cached/server/store"
)

type fakeClient struct {
	parked bool
	ticket *admit.Ticket
}

func (*fakeClient) MayRun(*command.Command, [][]byte) bool { return true }
func (*fakeClient) IsLocal(*command.Command) bool          { return false }
func (c *fakeClient) Wake(admit.State)                     { c.parked = false }

type fixture struct {
	*Scheduler
	t     *testing.T
	table *command.Table
}

func newFixture(t *testing.T) fixture {
	t.Helper()
	ks, err := store.Open(store.Options{Databases: 1, MaxMemory: 64 << 20, Policy: "noeviction"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	table, err := command.NewTable(command.Data(), []command.Command{{
		Name: "EVAL", Group: "scripting", Syntax: "script numkeys [key [key ...]]", Flags: command.NoMandatoryKeys,
		Keys: []command.KeySpec{{Flags: command.RW, Index: 2, Step: 1, Counted: true, First: 1}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	s := New(Options{Interpreter: script.New(table, "test", 1), Config: config.New(), Engine: engine.New(ks, nil)})
	return fixture{s, t, table}
}

func (f fixture) parse(line string) (*command.Command, [][]byte) {
	f.t.Helper()
	args := bytes.Split([]byte(line), []byte("|"))
	cmd, err := f.table.Resolve(args)
	if err != nil {
		f.t.Fatal(err)
	}
	return cmd, args
}

func (f fixture) reserve(line string) Reservation {
	cmd, args := f.parse(line)
	return f.Reserve(new(fakeClient), cmd, args)
}

// admit submits a command from a new client, and checks whether the client is parked.
func (f fixture) admit(line string, want bool) *fakeClient {
	f.t.Helper()
	c := new(fakeClient)
	cmd, args := f.parse(line)
	ticket, err := f.Admit(c, cmd, args)
	if c.ticket, c.parked = ticket, ticket.Waiting(); err != nil || c.parked != want {
		f.t.Errorf("%s: parked is %v, want %v; error %v", line, c.parked, want, err)
	}
	return c
}

// otherKey returns a key that is not in the stripe of key.
func (f fixture) otherKey(key string) string {
	for i := range 1000 {
		if other := strconv.Itoa(i); f.ks.StripeOf(0, []byte(other)) != f.ks.StripeOf(0, []byte(key)) {
			return other
		}
	}
	f.t.Fatal("all keys are in one stripe")
	return ""
}

func TestDeclaredScriptHoldsUpOnlyItsStripes(t *testing.T) {
	f := newFixture(t)
	r := f.reserve("EVAL|return redis.call('GET', KEYS[1])|1|a")
	f.admit("GET|"+f.otherKey("a"), false)
	waiting := f.admit("GET|a", true)
	f.Release(r)
	if waiting.parked || f.Active() {
		t.Errorf("after Release, parked is %v and Active is %v", waiting.parked, f.Active())
	}
}

func TestUndeclaredScriptHoldsUpAllStripes(t *testing.T) {
	f := newFixture(t)
	f.reserve("EVAL|return redis.call('GET', 'a')|0")
	f.admit("GET|"+f.otherKey("a"), true).ticket.Cancel()
	f.admit("DBSIZE", true).ticket.Cancel()
	if n := f.barrier.Len(); n != 0 || f.queued.Load() != 0 {
		t.Errorf("%d clients are suspended and %d queued after Cancel", n, f.queued.Load())
	}
}

func TestLongScriptWakesClientsForBusyReply(t *testing.T) {
	f := newFixture(t)
	f.reserve("EVAL|return redis.call('GET', 'a')|0")
	run := &Execution{Run: new(script.Run), Function: true}
	f.Begin(run)
	waiting := f.admit("GET|a", true)
	f.markBusy()
	if waiting.parked || f.busyError() != ErrBusyFunction {
		t.Errorf("parked is %v and the reply is %v", waiting.parked, f.busyError())
	}
	if err := f.kill(false); err != ErrBusyFunction {
		t.Errorf("SCRIPT KILL of a function returned %v", err)
	}
	f.End(run)
	if err := f.kill(true); err != ErrNotBusy || f.busy.Load() {
		t.Errorf("after End, FUNCTION KILL returned %v and busy is %v", err, f.busy.Load())
	}
}

func TestRunningFunctionOutlivesTheBuffersOfItsArguments(t *testing.T) {
	f, buffer := newFixture(t), []byte("argument")
	x := &Execution{Function: true, Args: [][]byte{buffer}}
	f.Begin(x)
	seen := f.runningFunction()
	f.End(x)
	clear(buffer)
	if got := string(seen.Args[0]); got != "argument" {
		t.Errorf("the argument has become %q", got)
	}
}
