package migrate

import (
	"bytes"
	"context"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/store"
)

const nowMillis = 1000

// fixture is a source node, and the Dialer of a fake target.
type fixture struct {
	t       *testing.T
	engine  *engine.Engine
	opts    Options
	handler Handler
	dialErr error
	reply   func(command string) string // nil replies +OK to everything
	sent    []string                    // the target's commands, without RESTORE's payload
}

func newFixture(t *testing.T, setup ...string) *fixture {
	ks, err := store.Open(store.Options{Stripes: 16})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	table, err := command.NewTable(command.Data(), []command.Command{Commands()[0].Command})
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{t: t, engine: engine.New(ks, func(p engine.HandlerPanic) { t.Error(p) })}
	f.opts = Options{
		Log: engine.Solo{Engine: f.engine}, Table: table, Dialer: f, Changes: new(atomic.Int64),
		Now: func() time.Time { return time.UnixMilli(nowMillis) },
	}
	f.handler = Handler{New(f.opts)}
	for _, line := range setup {
		f.run(line)
	}
	return f
}

func (f *fixture) Dial(context.Context, string) (net.Conn, error) {
	if f.dialErr != nil {
		return nil, f.dialErr
	}
	client, server := net.Pipe()
	go f.serve(server)
	return client, nil
}

func (f *fixture) serve(conn net.Conn) {
	defer conn.Close()
	for dec := protocol.NewDecoder(conn); ; {
		r, err := dec.Read()
		if err != nil {
			return
		}
		var args []string
		for i, arg := range r.Elems {
			if i != 3 {
				args = append(args, string(arg.Str))
			}
		}
		line, reply := strings.Join(args, " "), "+OK"
		f.sent = append(f.sent, line)
		if f.reply != nil {
			reply = f.reply(line)
		}
		io.WriteString(conn, reply+"\r\n") //nolint:errcheck // MIGRATE reports it
	}
}

// run runs a command on the source and returns its encoded reply. Two quotes stand for an empty argument.
func (f *fixture) run(line string) string {
	args := bytes.Split([]byte(strings.ReplaceAll(line, `""`, "")), []byte(" "))
	c := &engine.Call{Call: command.Call{
		Cmd: f.opts.Table.Find(string(args[0])), Args: args, DB: f.engine.Keyspace().View(), Now: nowMillis, Out: new(protocol.Writer),
	}}
	if string(args[0]) == "MIGRATE" {
		f.handler.migrate(c)
	} else {
		f.engine.Apply(c)
	}
	return strings.TrimSpace(string(c.Out.Drain()))
}

func (f *fixture) expect(line, want string) {
	f.t.Helper()
	if got := f.run(line); got != want {
		f.t.Errorf("%s = %q, want %q", line, got, want)
	}
}

func (f *fixture) expectSent(want ...string) {
	f.t.Helper()
	if !slices.Equal(f.sent, want) {
		f.t.Errorf("the target received %q, want %q", f.sent, want)
	}
}

func TestRejectedKeyStaysAndOthersMove(t *testing.T) {
	f := newFixture(t, "SET a 1", "SET b 2 PX 500")
	f.reply = func(command string) string {
		if command == "RESTORE a 0" {
			return "-BUSYKEY exists"
		}
		return "+OK"
	}
	f.expect(`MIGRATE h 1 "" 3 0 AUTH2 ann pw KEYS a missing b`, "-ERR Target instance replied with error: BUSYKEY exists")
	f.expectSent("AUTH ann pw", "SELECT 3", "RESTORE a 0", "RESTORE b 500")
	f.expect("EXISTS a", ":1")
	f.expect("EXISTS b", ":0")
	if n := f.opts.Changes.Load(); n != 1 {
		t.Errorf("counted %d changes, want 1", n)
	}
}

func TestWriteDuringTransferReachesTarget(t *testing.T) {
	for write, want := range map[string]string{"SET k new": "RESTORE k 0 REPLACE", "DEL k": "DEL k"} {
		f := newFixture(t, "SET k old")
		f.reply = func(string) string {
			if len(f.sent) == 1 {
				f.run(write)
			}
			return "+OK"
		}
		f.expect("MIGRATE h 1 k 0 60000", "+OK")
		f.expectSent("RESTORE k 0", want)
		f.expect("EXISTS k", ":0")
	}
}

func TestDialErrorsMatchRedis(t *testing.T) {
	f := newFixture(t, "SET k v")
	f.dialErr = syscall.ECONNREFUSED
	f.expect("MIGRATE h 1 missing 0 0", "+NOKEY")
	f.expect("MIGRATE h 1 k 0 0", "-"+string(errWrite))
	f.dialErr = context.DeadlineExceeded
	f.expect("MIGRATE h 1 k 0 0", "-"+string(errConnect))
	f.expect("EXISTS k", ":1")
}

func TestClusterRejectsMigrateAfterCheckingSyntax(t *testing.T) {
	f := newFixture(t, "SET k v")
	f.handler = Handler{}
	f.expect("MIGRATE h 1 k 0 0 KEYS k", "-"+string(errKeyWithKeys))
	f.expect("MIGRATE h 1 k 0 0", "-"+string(errInCluster))
	f.expectSent()
}
