package engine_test

import (
	"bytes"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/store"
)

func TestACallWithAnEarlierTimeCannotRenewAKeyThatWasSeenExpired(t *testing.T) {
	ks, err := store.Open(store.Options{Clock: func() int64 { return 1011 }})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	commands, err := command.NewTable(command.Data())
	if err != nil {
		t.Fatal(err)
	}
	solo := engine.Solo{Engine: engine.New(ks, func(p engine.HandlerPanic) { t.Error(p) })}
	for _, step := range []struct {
		now        int64
		line, want string
	}{{1000, "SET k v PX 10", "+OK"}, {1011, "EXISTS k", ":0"}, {1010, "EXISTS k", ":0"}, {1010, "PEXPIRE k 100", ":0"}} {
		args := bytes.Fields([]byte(step.line))
		c := engine.Call{Call: command.Call{
			Cmd: commands.Lookup(args[0]), Args: args, DB: ks.View(), Now: step.now,
			Out: new(protocol.Writer), Settings: &command.Settings{MaxString: 100},
		}}
		c.Origin = 1
		solo.Propose(&c)
		if got := string(c.Out.Drain()); got != step.want+"\r\n" {
			t.Errorf("%s at %d: got %q, want %s", step.line, step.now, got, step.want)
		}
	}
	b := engine.Batch{DB: ks.View(), Now: 1010, All: true, Out: new(protocol.Writer), Body: func(*engine.Tx) {}}
	if solo.Transact(&b); b.Now != 1011 {
		t.Errorf("a transaction ran at %d", b.Now)
	}
}
