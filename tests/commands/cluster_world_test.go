package commands

import (
	"bytes"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/tests/internal/script"
)

// tag is what stands before each key of a script in the world "cluster", so that all
// keys of a script are in one slot, as those of a transaction must be. Clients of this
// world do not see it.
const tag = "{t}"

// tagged is a client that adds the tag to the keys that it sends, and takes it away
// from what it receives.
type tagged struct {
	script.WireClient
	table *command.Table
}

// clusterWorld is the world of a node of a cluster.
func clusterWorld(t *testing.T, addr string) *script.World {
	w, err := script.WireWorld("cluster", addr)
	if err != nil {
		t.Fatal(err)
	}
	rows := append(command.Data(), keyed("WATCH", command.KeySpec{Index: 1, Last: -1, Step: 1}))
	for _, name := range []string{"EVAL", "EVALSHA", "EVAL_RO", "EVALSHA_RO", "FCALL", "FCALL_RO"} {
		rows = append(rows, keyed(name, command.KeySpec{Index: 2, Counted: true, First: 1, Step: 1}))
	}
	table, err := command.NewTable(rows)
	if err != nil {
		t.Fatal(err)
	}
	connect := w.Connect
	w.Connect = func() (script.Client, error) {
		c, err := connect()
		if err != nil {
			return nil, err
		}
		return &tagged{c.(script.WireClient), table}, nil
	}
	return w
}

func keyed(name string, spec command.KeySpec) command.Command {
	spec.Flags = command.RW
	return command.Command{Name: name, Group: "generic", Syntax: "any [any ...]", Summary: "Has keys.",
		Flags: command.Write, Keys: []command.KeySpec{spec}, Run: func(*command.Call) {}}
}

// tag adds the tag to the keys of a call.
func (c *tagged) tag(args [][]byte) [][]byte {
	cmd, err := c.table.Resolve(args)
	if err != nil {
		return args
	}
	var refs []command.KeyRef
	if cmd.Name != "CLUSTERSCAN" { // whose cursor clients route like a key
		refs, _ = cmd.KeyRefs(args, nil)
	}
	args = append([][]byte(nil), args...)
	if p := patternOf(cmd, args); p > 0 {
		refs = append(refs, command.KeyRef{Pos: p})
	}
	for _, r := range refs {
		args[r.Pos] = append([]byte(tag), args[r.Pos]...)
	}
	return args
}

// patternOf is where a pattern of keys stands; 0: there is none.
func patternOf(cmd *command.Command, args [][]byte) int {
	switch {
	case cmd.Name == "KEYS" && len(args) == 2:
		return 1
	case cmd.Name == "SCAN", cmd.Name == "CLUSTERSCAN":
		for i := 2; i+1 < len(args); i++ {
			if bytes.EqualFold(args[i], []byte("MATCH")) {
				return i + 1
			}
		}
	}
	return 0
}

// Send adds the tag to whole commands.
func (c *tagged) Send(b []byte) error {
	var p protocol.Parser
	var out protocol.Writer
	for rest := b; len(rest) > 0; {
		n, args, err := p.Next(rest, nil, &protocol.Limits{})
		if err != nil || n == 0 || rest[0] != '*' {
			out.Raw(rest)
			break
		}
		if len(args) > 0 {
			args = c.tag(args)
		}
		out.Array(len(args))
		for _, a := range args {
			out.Bulk(a)
		}
		rest = rest[n:]
	}
	all, _ := out.Bytes()
	return c.WireClient.Send(all)
}

func (c *tagged) Do(words []string) (protocol.Reply, error) {
	r, err := c.WireClient.Do(c.tagWords(words))
	untag(&r)
	return r, err
}

// DoAll adds the tag to the keys of all calls.
func (c *tagged) DoAll(calls [][]string) (protocol.Reply, error) {
	with := make([][]string, len(calls))
	for i, words := range calls {
		with[i] = c.tagWords(words)
	}
	r, err := c.WireClient.DoAll(with)
	untag(&r)
	return r, err
}

func (c *tagged) tagWords(words []string) (with []string) {
	args := make([][]byte, len(words))
	for i, w := range words {
		args[i] = []byte(w)
	}
	for _, a := range c.tag(args) {
		with = append(with, string(a))
	}
	return with
}

func (c *tagged) Read(limit time.Duration) (protocol.Reply, error) {
	r, err := c.WireClient.Read(limit)
	untag(&r)
	return r, err
}

func untag(r *protocol.Reply) {
	r.Str = bytes.ReplaceAll(r.Str, []byte(tag), nil)
	for i := range r.Elems {
		untag(&r.Elems[i])
	}
}
