package route

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// resolveLastIDs replaces each "$" of a blocking XREAD with the last ID of its stream, and then routes the batch.
//
// The node of origin must know these IDs, because it resends the command when the leader changes. The next
// leader would evaluate "$" again, and skip the entries that were added before the command reached it.
func (rt *Router) resolveLastIDs(b *batch) {
	args := wire.ReadArgs(&pack.Reader{Rest: b.Body}, nil)
	lookup := newBatch()
	lookup.Partition, lookup.DB, lookup.Flags = b.Partition, b.DB, b.Flags&wire.FlagNoLease
	lookup.Deadline = rt.host.Deadline()
	for _, at := range b.unresolved {
		lookup.Add([][]byte{[]byte(command.LastIDName), args[at.Key]})
	}
	lookup.Done = func(err error) {
		if err != nil {
			b.Done(host.ErrNotLogged) // the retry repeats the lookup
			return
		}
		for i, at := range b.unresolved {
			// A leader that rejects the lookup, for example one of an early release, gets "$".
			if id, _, err := protocol.DecodeReply(lookup.Reply(i)); err == nil && id.Kind == protocol.BulkKind {
				args[at.ID] = id.Str
			}
		}
		b.unresolved = nil
		b.Clear()
		b.Add(args)
		lookup.free()
		// Routing may start a run, which must not delay the goroutine that answers reads.
		if !rt.host.Go(func() { rt.route(b) }) {
			b.Done(host.ErrNotLogged)
		}
	}
	rt.route(lookup)
}
