package shard

import (
	"fmt"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
)

// transferHost implements transfer.Host.
type transferHost Log

// StageName returns a unique name in the stripe of a key. All nodes assign names to stripes alike.
func (h *transferHost) StageName(key []byte) []byte {
	id, stripe := h.host.NewID(), h.host.Keyspace.StripeOf(key)
	for n := 0; ; n++ {
		if name := fmt.Appendf(nil, "\x00stage:%x:%d", id, n); h.host.Keyspace.StripeOf(name) == stripe {
			return name
		}
	}
}

// Do runs a command on the leader of its key's partition. A follower with a read lease does not have the capture.
func (h *transferHost) Do(db int, args ...[]byte) []byte {
	l := (*Log)(h)
	cmd, err := l.host.Table.Resolve(args)
	if err != nil {
		return wire.ErrorReply(protocol.UnknownCommand(args))
	}
	var out protocol.Writer
	c := engine.Call{Call: command.Call{
		Cmd: cmd, Args: args, DB: l.host.Keyspace.View(), Now: l.host.Clock.Millis(), Out: &out, Settings: l.host.Settings(),
	}}
	c.DB.Select(db)
	l.addInflight(&c, cmd.Is(command.Write))
	return out.Drain()
}
