package server

import (
	"bytes"
	"flag"
	"os"
	"testing"

	"github.com/cachedserver/cached/server/internal/session"
)

//go:generate go test -run TestTheManualOfCommandsIsFresh . -update

var update = flag.Bool("update", false, "write docs/reference/commands.md anew")

func TestTheManualOfCommandsIsFresh(t *testing.T) {
	commands, err := session.NewCommands()
	if err != nil {
		t.Fatal(err)
	}
	var want bytes.Buffer
	if err := commands.Table().WriteManual(&want); err != nil {
		t.Fatal(err)
	}
	const path = "../docs/reference/commands.md"
	if *update {
		if err := os.WriteFile(path, want.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(path); err != nil || !bytes.Equal(have, want.Bytes()) {
		t.Errorf("%s is stale (%v): run go generate ./server", path, err)
	}
}
