package batch

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/internal/clients"
	"github.com/cachedserver/cached/server/internal/monitor"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/multikey"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/script"
	"github.com/cachedserver/cached/server/stats"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/tracking"
)

// fixture is an engine with a Service, and no node. It implements the interfaces in Options, and Session.
type fixture struct {
	engine.Solo
	t   *testing.T
	srv *Service

	transact func(*engine.Batch) // replaces the engine if it is set
	refuse   func(Site, *command.Command) error
	queued   int64    // the sum of ChargeQueue
	locals   []string // the calls of RunLocal
}

func newFixture(t *testing.T) *fixture {
	ks, err := store.Open(store.Options{Databases: 16, Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	own := []command.Command{
		{Name: "MULTI", Group: "transactions"}, {Name: "EXEC", Group: "transactions"},
		{Name: "WATCH", Group: "transactions", Syntax: "key", Keys: []command.KeySpec{{Flags: command.RO, Index: 1, Step: 1}}},
		{Name: "INFO", Group: "server"},
	}
	for i := range own {
		own[i].Since, own[i].Complexity, own[i].Summary = "1.0.0", "O(1)", "Stands in for a command of the session."
	}
	for _, c := range Commands() {
		own = append(own, c.Command)
	}
	table, err := command.NewTable(command.Data(), own)
	if err != nil {
		t.Fatal(err)
	}
	local := make([]bool, table.Len())
	for _, c := range own {
		local[table.Find(c.Name).ID()] = true
	}
	f := &fixture{t: t}
	f.Engine = engine.New(ks, func(p engine.HandlerPanic) { t.Errorf("%+v", p) })
	scripts := scripting.New(scripting.Options{Interpreter: script.New(table, "test", 1), Config: config.New(), Engine: f.Engine, Started: time.Now()})
	parts := multikey.NewPool(multikey.Options{Table: table, Keyspace: ks})
	t.Cleanup(func() { parts.Close() })
	f.srv = New(Options{
		Log: f, Keyspace: ks, Table: table, Local: local, Scripts: scripts, Users: acl.New(table), Clock: clock.New(nil),
		Logger: slog.New(slog.DiscardHandler), Node: f, Stats: stats.New(stats.Options{Commands: make([]string, table.Len())}),
		Changes: new(atomic.Int64), Monitors: new(monitor.Feed), Parts: parts,
	})
	return f
}

func (f *fixture) Transact(b *engine.Batch) {
	if f.transact != nil {
		f.transact(b)
	} else {
		f.Solo.Transact(b)
	}
}

func (f *fixture) ChargeQueue(delta int64)       { f.queued += delta }
func (*fixture) IsReplica() bool                 { return false }
func (*fixture) EvictForScript(int64, bool) bool { return true }
func (*fixture) ReturnPages()                    {}

// connection is a Runner with its Caller. It implements Session.
type connection struct {
	Runner
	f      *fixture
	caller Caller
	out    protocol.Writer
}

func (f *fixture) connect(port Port) *connection {
	c := &connection{f: f}
	memory := new(claim.Claim)
	memory.Init(&claim.Node{Keyspace: f.srv.o.Keyspace}, nil, nil)
	c.caller.Init(network.Detached(7), port, &Identity{User: f.srv.o.Users.Lookup(acl.DefaultName)}, new(clients.Settings), memory)
	c.caller.SetProto(2)
	c.Init(f.srv, &c.caller, c)
	return c
}

func (c *connection) Check(at Site, cmd *command.Command, _ [][]byte) error {
	if c.f.refuse == nil {
		return nil
	}
	return c.f.refuse(at, cmd)
}

func (c *connection) RunLocal(call *engine.Call, tx *engine.Tx) {
	for _, row := range Commands() {
		if row.Name == call.Cmd.Name {
			row.Run(&c.Runner, call)
			return
		}
	}
	if call.Cmd.Name == "EXEC" {
		c.Exec(call)
		return
	}
	c.f.locals = append(c.f.locals, fmt.Sprint(call.Cmd.Name, " locked=", tx != nil))
	call.Out.Simple("local")
}

func (*connection) CoversAllNodes(*command.Command) bool              { return false }
func (*connection) MayRunLong(*command.Command, [][]byte) bool        { return false }
func (*connection) OnWorker() bool                                    { return false }
func (*connection) Postpone(*engine.Call, [][]byte, bool) bool        { return false }
func (*connection) NoteExecution(int64)                               {}
func (*connection) NoteSlow(*command.Command, [][]byte, int64, int64) {}
func (*connection) Audit(*command.Command, [][]byte)                  {}
func (*connection) Show(Source, *command.Command, [][]byte)           {}
func (*connection) Tracker() *tracking.Tracker                        { return nil }
func (*connection) AwaitPublished()                                   {}
func (*connection) DoubtMessage(request.Call)                         {}

// parse resolves a command line.
func (f *fixture) parse(line string) request.Call {
	f.t.Helper()
	words, _ := protocol.SplitLine(line)
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	cmd, err := f.srv.o.Table.Resolve(args)
	if err != nil {
		f.t.Fatal(err)
	}
	return request.Call{Cmd: cmd, Args: args}
}

// load returns a call as a session's execution context would.
func (c *connection) load(q request.Call) *engine.Call {
	ks := c.f.srv.o.Keyspace
	call := &engine.Call{Call: command.Call{Cmd: q.Cmd, Args: q.Args, DB: ks.View(), Now: 1, Out: &c.out, Settings: &command.Settings{MaxString: 1 << 20}}}
	call.Budget.Node = ks
	call.DB.Select(c.caller.DB())
	return call
}

// run runs a call outside MULTI.
func (c *connection) run(q request.Call) {
	if c.f.srv.isLocal(q.Cmd) {
		c.RunLocal(c.load(q), nil)
	} else {
		c.RunSpanning(c.load(q), Spanning{})
	}
}

// replies returns what was written since the last call, with spaces for line ends.
func (c *connection) replies() string {
	return strings.Join(strings.Fields(string(c.out.Drain())), " ")
}

func (c *connection) do(line string) string {
	c.run(c.f.parse(line))
	return c.replies()
}

func (c *connection) queue(lines ...string) {
	c.Multi()
	for _, line := range lines {
		q := c.f.parse(line)
		c.Queue(q, q.Cmd.Flags, nil)
	}
}

func (c *connection) exec(lines ...string) string {
	c.queue(lines...)
	return c.do("EXEC")
}

func (c *connection) watch(key string) {
	if err := c.Watch(c.load(c.f.parse("WATCH "+key)), func(int64) error { return nil }); err != nil {
		c.f.t.Fatal(err)
	}
}

// forwarded returns the message that the log would send for the batch that submit starts.
func (f *fixture) forwarded(submit func()) (message []byte) {
	f.transact = func(b *engine.Batch) { message, b.Err = bytes.Clone(b.Encode()), protocol.ErrSyntax }
	defer func() { f.transact = nil }()
	submit()
	return message
}

// serve runs a message as the leader does.
func (f *fixture) serve(message []byte) (reply string, err error) {
	c := f.connect(ClientPort)
	first, ordinary, err := c.Receive(message, 3, 0, 4, 5)
	switch {
	case err != nil:
		return "", err
	case ordinary:
		c.run(first)
	default:
		c.RunReceived(c.load(first))
	}
	b, err := c.FinishReceived(&c.out)
	return string(b), err
}

func (f *fixture) expect(got, want string) {
	if f.t.Helper(); got != want {
		f.t.Errorf("got %q, want %q", got, want)
	}
}
