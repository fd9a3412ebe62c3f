package route

import (
	"fmt"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
)

// StageName returns a unique name in the stripe of a key. All nodes assign names to stripes alike.
func (rt *Router) StageName(db int, key []byte) []byte {
	id, stripe := rt.host.NewID(), rt.host.Keyspace.StripeOf(db, key)
	for n := 0; ; n++ {
		if name := fmt.Appendf(nil, "\x00stage:%x:%d", id, n); rt.host.Keyspace.StripeOf(db, name) == stripe {
			return name
		}
	}
}

// Do runs a command on the leader of its key's partition. A follower with a read lease does not have the capture.
func (rt *Router) Do(db int, args ...[]byte) []byte {
	cmd, err := rt.host.Table.Resolve(args)
	if err != nil {
		return wire.ErrorReply(protocol.UnknownCommand(args))
	}
	var out protocol.Writer
	c := engine.Call{Call: command.Call{
		Cmd: cmd, Args: args, DB: rt.host.Keyspace.View(), Now: rt.host.Clock.Millis(), Out: &out, Settings: rt.host.Settings(),
	}}
	c.DB.Select(db)
	rt.addInflight(&c, cmd.Is(command.Write))
	return out.Drain()
}
