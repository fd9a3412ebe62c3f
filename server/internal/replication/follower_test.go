package replication

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/replicate"
	"github.com/cachedserver/cached/server/store"
)

// fakeHost is a node that has only data commands. It records their names.
type fakeHost struct{ applied []string }

func (*fakeHost) IsLocal(*command.Command) bool { return false }
func (*fakeHost) RunLocal(*engine.Call)         {}
func (*fakeHost) Settings() *command.Settings   { return &command.Settings{MaxString: 1 << 20} }
func (*fakeHost) EvictToLimit(int64)            {}
func (*fakeHost) UnblockClients()               {}

func (h *fakeHost) Record(c *engine.Call, _ int64, _ bool) { h.applied = append(h.applied, c.Cmd.Name) }

func newFollower(t *testing.T, member *membership.Membership, settings ...string) (*Follower, *fakeHost) {
	t.Helper()
	cfg := config.New()
	if len(settings) > 0 {
		if err := cfg.Set(settings, true); err != nil {
			t.Fatal(err)
		}
	}
	ks, err := store.Open(store.Options{Databases: 2, MaxMemory: 64 << 20, Policy: "noeviction"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	table, err := command.NewTable(command.Data())
	if err != nil {
		t.Fatal(err)
	}
	host := new(fakeHost)
	return New(Options{
		Config: cfg, Engine: engine.New(ks, func(p engine.HandlerPanic) { t.Error(p.Cause) }), Table: table,
		Cluster: member, Logger: slog.New(slog.DiscardHandler), Dispatcher: host, Node: host, Now: time.Now,
	}), host
}

func batch(lines ...string) (commands [][][]byte) {
	for _, line := range lines {
		commands = append(commands, bytes.Fields([]byte(line)))
	}
	return commands
}

func TestUnknownCommandRejectsWholeTransaction(t *testing.T) {
	f, host := newFollower(t, nil)
	err := f.Apply(0, batch("SET a 1", "NOSUCH a"))
	if !errors.Is(err, replicate.ErrUnread) || len(host.applied) != 0 {
		t.Errorf("Apply returned %v after applying %v", err, host.applied)
	}
}

func TestUnknownCommandIsSkippedOnRequest(t *testing.T) {
	f, host := newFollower(t, nil, "replica-skip-unknown-commands", "yes")
	if err := f.Apply(0, batch("SET a 1", "NOSUCH a", "INCR a")); err != nil {
		t.Fatal(err)
	}
	if len(host.applied) != 2 || f.Failures() != 1 || !strings.Contains(f.LastFailure(), "NOSUCH") {
		t.Errorf("applied %v with %d failures, last %q", host.applied, f.Failures(), f.LastFailure())
	}
}

func TestUnknownOptionInTransactionHaltsReplication(t *testing.T) {
	f, _ := newFollower(t, nil)
	if err := f.Apply(0, batch("INCR n", "BITOP NOSUCH k k")); !errors.Is(err, replicate.ErrUnread) {
		t.Fatalf("Apply returned %v", err)
	}
	if err := f.Apply(0, batch("INCR n")); err == nil {
		t.Error("the follower applied a command after it had halted")
	}
}

func TestMissingDatabaseEndsLink(t *testing.T) {
	f, _ := newFollower(t, nil)
	if err := f.Apply(2, batch("SET a 1")); err == nil {
		t.Error("a write to database 2 of 2 was accepted")
	}
}

func TestClusterNodeReplies(t *testing.T) {
	f, _ := newFollower(t, new(membership.Membership))
	for _, tc := range []struct {
		run        func(Handler, *engine.Call)
		line, want string
	}{
		{Handler.replicaOf, "REPLICAOF NO ONE", "-" + string(ErrClusterNode)},
		{Handler.wait, "WAIT 1 0", ":0"},
		{Handler.wait, "WAIT 1 -1", "-ERR timeout is negative"},
	} {
		var out protocol.Writer
		tc.run(Handler{Follower: f}, &engine.Call{Call: command.Call{Args: batch(tc.line)[0], Out: &out}})
		if got, _ := out.Bytes(); string(got) != tc.want+"\r\n" {
			t.Errorf("%s: got %q, want %q", tc.line, got, tc.want)
		}
	}
}
