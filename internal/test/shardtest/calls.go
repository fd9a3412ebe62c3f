package shardtest

import (
	"bytes"
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// Call returns the call of a command line, with its own view and writer.
func (n *Node) Call(line string) *engine.Call {
	n.t.Helper()
	args := bytes.Fields([]byte(line))
	cmd, err := n.Host.Table.Resolve(args)
	Equal(n.t, err, nil)
	return &engine.Call{Call: command.Call{
		Cmd: cmd, Args: args, DB: n.view(), Now: n.Host.Clock.Millis(), Out: new(protocol.Writer), Settings: n.Host.Settings(),
	}}
}

func (n *Node) view() *store.DB {
	db := n.Host.Keyspace.View()
	db.Select(n.db)
	return db
}

// Transaction returns a batch that runs the command lines.
func (n *Node) Transaction(lines ...string) *engine.Batch {
	b := &engine.Batch{DB: n.view(), Now: n.Host.Clock.Millis(), Out: new(protocol.Writer)}
	var calls []*engine.Call
	for _, line := range lines {
		c := n.Call(line)
		b.Add(c.Cmd, c.Args)
		calls = append(calls, c)
	}
	b.Body = func(tx *engine.Tx) {
		for _, c := range calls {
			c.DB, c.Out, c.Now = b.DB, b.Out, b.Now
			tx.Run(c)
		}
	}
	return b
}

// Enqueue passes a command to the replica of its key. The channel receives the reply, or the error of the request.
func (n *Node) Enqueue(seq uint64, flags uint8, line string) <-chan string {
	args, result := bytes.Fields([]byte(line)), make(chan string, 1)
	b := &replica.Request{Batch: wire.Batch{Origin: 1, Seq: seq, Flags: flags}, Partition: n.Host.Layout().Durable().Of(args[1])}
	b.Add(args)
	b.Done = func(err error) {
		if err != nil {
			result <- err.Error()
		} else {
			result <- Text((&pack.Reader{Rest: b.Result()}).Bytes())
		}
	}
	n.Replicas[b.Partition].Enqueue(b, false)
	n.Settle()
	return result
}

// Write commits a command on this node and the followers.
func (n *Node) Write(line string, followers ...*Node) {
	n.t.Helper()
	n.Enqueue(0, wire.FlagWrites, line)
	n.Commit(n.Host.Layout().Durable().Of([]byte(strings.Fields(line)[1])), wire.KindBatches, followers...)
}

// Stored returns the string that the keyspace holds for a key, even if it is uncommitted, or "".
func (n *Node) Stored(key string) string {
	n.Settle()
	c := n.Call("GET " + key)
	n.Host.Engine.Read(c)
	_, value, _ := strings.Cut(Text(c.Out.Drain()), " ")
	return value
}

// Text returns RESP replies as one line.
func Text(replies []byte) string { return strings.Join(strings.Fields(string(replies)), " ") }
