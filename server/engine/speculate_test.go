package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/store"
)

// TestAReusedCallStartsClean: a partition's leader keeps what its calls change, with the
// same call that replays others' entries when it follows. Were those kept as well, nobody
// would ever take them, and each fill would stay in memory.
func TestAReusedCallStartsClean(t *testing.T) {
	lab := open(t, store.Options{})
	table, err := command.NewTable(command.Data())
	if err != nil {
		t.Fatal(err)
	}
	var out protocol.Writer
	c := &engine.Call{Call: command.Call{DB: lab.Engine.Keyspace().View(), Out: &out, Now: 1_700_000_000_000}}
	load := func(line string) *engine.Call {
		c.Args = c.Args[:0]
		for _, w := range strings.Fields(line) {
			c.Args = append(c.Args, []byte(w))
		}
		if c.Cmd, err = table.Resolve(c.Args); err != nil {
			t.Fatal(err)
		}
		return c
	}
	var kept []byte
	c.DB.LockAll()
	defer c.DB.Unlock()
	lab.Engine.Speculate(load("LEASEFILL key * VALUE led"), &kept)
	if len(kept) == 0 || !c.Kept {
		t.Fatal("a fill that is run ahead is not kept: this test shows nothing")
	}
	if c.Instead != nil {
		t.Error("the call still refers to the command that it has logged")
	}
	for i := range 10 {
		lab.Engine.Replay(load(fmt.Sprintf("LEASEFILL key%d * VALUE followed", i)))
		if c.Kept || len(c.Instead) > 0 {
			t.Fatalf("after %d fills of others %d words are held", i+1, len(c.Instead))
		}
	}
}
