package push

import (
	"slices"

	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/pubsub"
)

// This file answers PUBSUB.

func (p *Client) pubsubChannels(c *engine.Call) { p.listChannels(c, false) }

func (p *Client) pubsubShardChannels(c *engine.Call) { p.listChannels(c, true) }

func (p *Client) pubsubNumSub(c *engine.Call) { p.countSubscribers(c, false) }

func (p *Client) pubsubShardNumSub(c *engine.Call) { p.countSubscribers(c, true) }

func (p *Client) pubsubNumPat(c *engine.Call) {
	c.Out.Int(int64(p.knownSubscribers(c).NumPatterns(p.rules().Namespace())))
}

func (p *Client) listChannels(c *engine.Call, sharded bool) {
	if len(c.Args) > 3 {
		c.Out.Error(admin.ErrSubcommand(c))
		return
	}
	pattern := []byte("*")
	if len(c.Args) == 3 {
		pattern = pubsub.Renumber(c.Args[2], p.rules().Databases().Stored)
	}
	names := p.knownSubscribers(c).Names(sharded, namespace.Qualify(p.rules().Namespace(), pattern))
	names = slices.DeleteFunc(names, func(name string) bool { return p.hides([]byte(name)) })
	c.Out.Array(len(names))
	for _, qualified := range names {
		_, name := namespace.Split([]byte(qualified))
		c.Out.Bulk(pubsub.Renumber(name, p.caller.ShownDatabases().Shown))
	}
}

func (p *Client) countSubscribers(c *engine.Call, sharded bool) {
	c.Out.Array(2 * (len(c.Args) - 2))
	for _, name := range c.Args[2:] {
		c.Out.Bulk(name)
		if p.hides(p.channel(name)) {
			c.Out.Int(0)
		} else {
			c.Out.Int(int64(p.knownSubscribers(c).Count(sharded, p.channel(name))))
		}
	}
}

// hides reports whether a channel carries the notifications of a database that the client may not use.
func (p *Client) hides(channel []byte) bool {
	db, isEvent := pubsub.EventDatabase(channel)
	return isEvent && !p.MayUse(db)
}

// subscribers returns the subscribers that the session's replies count. As in Redis Cluster, the
// cluster port counts only those of one node.
func (p *Client) subscribers() pubsub.View {
	if p.caller.OneSlot() {
		return p.srv.o.Hub.Local()
	}
	return p.srv.o.Hub.Cluster()
}

// knownSubscribers is subscribers for PUBSUB, which waits on a node that has just started unless it holds keys.
func (p *Client) knownSubscribers(c *engine.Call) pubsub.View {
	if await := p.pendingCounts(); await != nil && p.session.OnWorker() && !p.batch.InExec() && !c.Scripted {
		await()
	}
	return p.subscribers()
}

// pendingCounts returns a function that waits for the first subscriber counts of the other nodes, or nil.
func (p *Client) pendingCounts() (await func()) {
	if !p.srv.clustered() || p.srv.o.Relay.HasCounts() || !p.exactPubSub() {
		return nil
	}
	return p.srv.o.Relay.AwaitCounts
}

// MayRunLong reports whether a pub/sub command may wait, or visits too many names for an event loop.
func (p *Client) MayRunLong(cmd *command.Command, args [][]byte) bool {
	if request.Publishes(cmd) {
		channel := p.channel(args[1])
		return !p.mayPublish(channel) || p.subscribers().SlowToPublish(channel)
	}
	if cmd.Parent() != nil && p.pendingCounts() != nil {
		return true
	}
	switch cmd.FullName() {
	case "pubsub|channels":
		return p.subscribers().SlowToList(pubsub.Channels)
	case "pubsub|shardchannels":
		return p.subscribers().SlowToList(pubsub.Shards)
	case "pubsub|numpat":
		return p.subscribers().SlowToList(pubsub.Patterns)
	}
	return false
}
