package server

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/pubsub"
)

// sentMessages is what a transaction or script has published. In a cluster it may be run again after
// an unknown outcome: the same messages are then not sent twice.
type sentMessages struct {
	list []*sentMessage
	next int // of the run at hand
}

type sentMessage struct {
	args      [][]byte
	receivers int
	sent      bool
}

// publishes tells whether a command sends a message.
func publishes(cmd *command.Command) bool {
	return cmd.Channels == command.PublishTo && cmd.Group == "pubsub"
}

// rewind begins another run.
func (m *sentMessages) rewind() { m.next = 0 }

// send replies to a PUBLISH or SPUBLISH, and sends its message when tx has committed, unless an earlier run has.
func (m *sentMessages) send(s *session, tx *engine.Tx, c *engine.Call) {
	if m.next == len(m.list) || !m.list[m.next].sent || !slices.EqualFunc(m.list[m.next].args, c.Args, bytes.Equal) {
		held := &sentMessage{args: copyArgs(c.Args)}
		message := pubsub.Message{Channel: held.args[1], Payload: held.args[2], Sharded: c.Cmd.Name == "SPUBLISH"}
		held.receivers = s.subscribers().Receivers(message)
		m.list = append(m.list[:m.next], held)
		tx.AfterCommit(func() {
			s.sendMessage(message, held.args)
			held.sent = true
		})
	}
	c.Out.Int(int64(m.list[m.next].receivers))
	m.next++
}
