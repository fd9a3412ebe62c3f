// Package admintest runs administrative commands in tests, without a server.
package admintest

import (
	"bytes"
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
)

// Table returns a command table with the data commands and the given commands.
func Table[H any](t testing.TB, commands []admin.Command[H]) *command.Table {
	t.Helper()
	table, err := command.NewTable(command.Data(), declarations(commands))
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func declarations[H any](commands []admin.Command[H]) (rows []command.Command) {
	for _, c := range commands {
		c.Sub = declarations(c.Subcommands)
		rows = append(rows, c.Command)
	}
	return rows
}

// Run runs a command, whose arguments are separated by spaces, at a fixed time. It returns the
// RESP2 reply with a space in place of each line ending.
func Run[H any](t testing.TB, commands []admin.Command[H], h H, line string) string {
	t.Helper()
	args := bytes.Fields([]byte(line))
	cmd, err := Table(t, commands).Resolve(args)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	row := admin.Command[H]{Subcommands: commands}
	for _, name := range strings.Split(cmd.FullName(), "|") {
		for _, sub := range row.Subcommands {
			if strings.EqualFold(sub.Name, name) {
				row = sub
			}
		}
	}
	var out protocol.Writer
	row.Run(h, &engine.Call{Call: command.Call{Cmd: cmd, Args: args, Now: 1_000_000, Out: &out}})
	reply, _ := out.Bytes()
	return strings.TrimSpace(strings.ReplaceAll(string(reply), "\x0d\x0a", " "))
}
