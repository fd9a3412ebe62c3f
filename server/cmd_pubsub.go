package server

import (
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/pubsub"
)

// pubsubCommands are those by which clients listen and speak to each other.
func pubsubCommands() []local {
	return []local{
		{Command: command.Command{
			Name: "PSUBSCRIBE", Group: "pubsub", Since: "2.0.0", Complexity: "O(N) where N is the number of patterns",
			Syntax:  "pattern [pattern ...]",
			Summary: "Subscribes to all channels that match the given patterns.",
			Flags:   admin.ClientFlags | command.PubSub, Channels: command.SubscribeFit,
		}, run: (*session).psubscribe, listening: true, confirms: true},
		{Command: command.Command{
			Name: "PUBLISH", Group: "pubsub", Since: "2.0.0",
			Complexity: "O(N+M) where N is the number of the channel's subscribers and M is the total number of subscribed patterns",
			Syntax:     "channel message",
			Summary:    "Sends a message to all subscribers of a channel.",
			Flags:      admin.AlwaysFlags | command.PubSub | command.Fast | command.MayReplicate, Channels: command.PublishTo,
		}, run: (*session).publishMessage},
		{Command: command.Command{
			Name: "PUBSUB", Group: "pubsub", Since: "2.8.0", Complexity: "Depends on subcommand.",
			Summary: "Inspects channels and their subscribers.",
		}, sub: []local{
			{Command: command.Command{
				Name: "CHANNELS", Group: "pubsub", Since: "2.8.0", Complexity: "O(N) where N is the number of channels",
				Syntax:  "[pattern]",
				Summary: "Lists the channels that have subscribers.",
				Flags:   admin.AlwaysFlags | command.PubSub,
			}, run: (*session).pubsubChannels},
			{Command: command.Command{
				Name: "NUMPAT", Group: "pubsub", Since: "2.8.0", Complexity: "O(1); in a cluster, O(N log N) where N is the number of patterns",
				Summary: "Counts the patterns that have subscribers.",
				Flags:   admin.AlwaysFlags | command.PubSub,
			}, run: (*session).pubsubNumPat},
			{Command: command.Command{
				Name: "NUMSUB", Group: "pubsub", Since: "2.8.0", Complexity: "O(N) where N is the number of channels",
				Syntax:  "[channel [channel ...]]",
				Summary: "Counts the subscribers of channels.",
				Flags:   admin.AlwaysFlags | command.PubSub,
			}, run: (*session).pubsubNumSub},
			{Command: command.Command{
				Name: "SHARDCHANNELS", Group: "pubsub", Since: "7.0.0", Complexity: "O(N) where N is the number of sharded channels",
				Syntax:  "[pattern]",
				Summary: "Lists the sharded channels that have subscribers.",
				Flags:   admin.AlwaysFlags | command.PubSub,
			}, run: (*session).pubsubShardChannels},
			{Command: command.Command{
				Name: "SHARDNUMSUB", Group: "pubsub", Since: "7.0.0", Complexity: "O(N) where N is the number of channels",
				Syntax:  "[shardchannel [shardchannel ...]]",
				Summary: "Counts the subscribers of sharded channels.",
				Flags:   admin.AlwaysFlags | command.PubSub,
			}, run: (*session).pubsubShardNumSub},
		}},
		{Command: command.Command{
			Name: "PUNSUBSCRIBE", Group: "pubsub", Since: "2.0.0", Complexity: "O(N) where N is the number of patterns",
			Syntax:  "[pattern [pattern ...]]",
			Summary: "Unsubscribes from the given patterns, or from all patterns.",
			Flags:   admin.ClientFlags | command.PubSub,
		}, run: (*session).punsubscribe, listening: true, confirms: true},
		{Command: command.Command{
			Name: "SPUBLISH", Group: "pubsub", Since: "7.0.0", Complexity: "O(N) where N is the number of subscribers",
			Syntax:  "shardchannel message",
			Summary: "Sends a message to all subscribers of a sharded channel.",
			Flags:   admin.AlwaysFlags | command.PubSub | command.Fast | command.MayReplicate, Channels: command.PublishTo,
			Keys: []command.KeySpec{{Flags: command.NotKey, Index: 1, Step: 1}},
		}, run: (*session).publishToShard},
		{Command: command.Command{
			Name: "SSUBSCRIBE", Group: "pubsub", Since: "7.0.0", Complexity: "O(N) where N is the number of channels",
			Syntax:  "shardchannel [shardchannel ...]",
			Summary: "Subscribes to the given sharded channels.",
			Flags:   admin.ClientFlags | command.PubSub, Channels: command.SubscribeTo,
			Keys: []command.KeySpec{{Flags: command.NotKey, Index: 1, Last: -1, Step: 1}},
		}, run: (*session).ssubscribe, listening: true, confirms: true},
		{Command: command.Command{
			Name: "SUBSCRIBE", Group: "pubsub", Since: "2.0.0", Complexity: "O(N) where N is the number of channels",
			Syntax:  "channel [channel ...]",
			Summary: "Subscribes to the given channels.",
			Flags:   admin.ClientFlags | command.PubSub, Channels: command.SubscribeTo,
		}, run: (*session).subscribe, listening: true, confirms: true},
		{Command: command.Command{
			Name: "SUNSUBSCRIBE", Group: "pubsub", Since: "7.0.0", Complexity: "O(N) where N is the number of channels",
			Syntax:  "[shardchannel [shardchannel ...]]",
			Summary: "Unsubscribes from the given sharded channels, or from all sharded channels.",
			Flags:   admin.ClientFlags | command.PubSub,
			Keys:    []command.KeySpec{{Flags: command.NotKey, Index: 1, Last: -1, Step: 1}},
		}, run: (*session).sunsubscribe, listening: true, confirms: true},
		{Command: command.Command{
			Name: "UNSUBSCRIBE", Group: "pubsub", Since: "2.0.0", Complexity: "O(N) where N is the number of channels",
			Syntax:  "[channel [channel ...]]",
			Summary: "Unsubscribes from the given channels, or from all channels.",
			Flags:   admin.ClientFlags | command.PubSub,
		}, run: (*session).unsubscribe, listening: true, confirms: true},
	}
}

// way is what a way to listen is called.
type way struct {
	pubsub.Kind
	begin, end string // in confirmations
}

var (
	byChannel = way{pubsub.Channels, "subscribe", "unsubscribe"}
	byPattern = way{pubsub.Patterns, "psubscribe", "punsubscribe"}
	byShard   = way{pubsub.Shards, "ssubscribe", "sunsubscribe"}
)

func (s *session) subscribe(c *engine.Call)    { s.listen(c, &byChannel) }
func (s *session) psubscribe(c *engine.Call)   { s.listen(c, &byPattern) }
func (s *session) ssubscribe(c *engine.Call)   { s.listen(c, &byShard) }
func (s *session) unsubscribe(c *engine.Call)  { s.leave(c, &byChannel) }
func (s *session) punsubscribe(c *engine.Call) { s.leave(c, &byPattern) }
func (s *session) sunsubscribe(c *engine.Call) { s.leave(c, &byShard) }

// count is the number that a confirmation tells: channels and patterns count together.
func (w *way) count(subs *pubsub.Subscriber) int {
	if w.Kind == pubsub.Shards {
		return subs.Count(pubsub.Shards)
	}
	return subs.Count(pubsub.Channels) + subs.Count(pubsub.Patterns)
}

// listen confirms each channel before it is listened to, so that no message can
// come first.
func (s *session) listen(c *engine.Call, w *way) {
	subs := s.subscriptions()
	if err := s.srv.checkClientTable("subscriptions", "unsubscribe from some", subs.BytesWith(w.Kind, c.Args[1:])); err != nil {
		c.Out.Error(err)
		return
	}
	out := c.Out
	if s.exactPubSub() && s.onWorker() {
		s.uncounted = true
		s.beginHold(true)
	} else if s.exactPubSub() && !s.batch.InExec() {
		out = new(protocol.Writer)
		out.SetProto(c.Out.Proto())
		s.beginHold(true)
		s.held.Load().unconfirmed.Store(!s.subscribed())
		defer s.replyWhenCounted(c, out)
	}
	for _, name := range c.Args[1:] {
		name := string(name)
		count := w.count(subs)
		if !subs.Listens(w.Kind, name) {
			count++
		}
		confirm(out, w.begin, []byte(name), count)
		subs.Add(w.Kind, name)
	}
	s.classify()
}

func confirm(out *protocol.Writer, kind string, name []byte, count int) {
	out.Push(3)
	out.BulkString(kind)
	if name == nil {
		out.Null()
	} else {
		out.Bulk(name)
	}
	out.Int(int64(count))
}

// leave ends subscriptions. Messages that are already on their way to the session
// come before the confirmation, for it takes the same way.
func (s *session) leave(c *engine.Call, w *way) {
	subs := s.subscriptions()
	listened := s.subscribed()
	names := make([]string, 0, len(c.Args)-1)
	for _, name := range c.Args[1:] {
		names = append(names, string(name))
	}
	if len(names) == 0 {
		names = subs.Names(w.Kind)
	}
	var said protocol.Writer
	said.SetProto(c.Out.Proto())
	for _, name := range names {
		subs.Remove(w.Kind, name)
		confirm(&said, w.end, []byte(name), w.count(subs))
	}
	if len(names) == 0 {
		confirm(&said, w.end, nil, w.count(subs))
	}
	s.classify()
	if s.batch.InExec() || s.onWorker() || !listened { // EXEC has it in its reply
		s.uncounted = s.uncounted || listened && s.exactPubSub()
		said.MoveTo(c.Out)
		return
	}
	if s.exactPubSub() {
		s.replyWhenCounted(c, &said)
		return
	}
	s.putAside(forWorker, c, func(out *protocol.Writer, _ func() bool) { said.MoveTo(out) })
}

func (s *session) publishMessage(c *engine.Call) { s.publishTo(c, false) }
func (s *session) publishToShard(c *engine.Call) { s.publishTo(c, true) }

func (s *session) publishTo(c *engine.Call, sharded bool) {
	m := pubsub.Message{Channel: c.Args[1], Payload: c.Args[2], Sharded: sharded}
	receivers := int64(s.sendMessage(m, c.Args))
	if s.sequenced != nil && !s.batch.InExec() && !c.Scripted {
		s.replyWhenSequenced(c, receivers)
		return
	}
	c.Out.Int(receivers)
}

// checkCongestion makes a publisher wait while unsent messages displace keys.
func (s *session) checkCongestion(l *execContext, cmd *command.Command) error {
	if !request.Publishes(cmd) || l.begun != nil || l.pipeline != nil {
		return nil
	}
	for _, barrier := range [...]*admit.Barrier{s.srv.net.Congestion(), s.srv.mode.peerCongestion()} {
		if barrier == nil {
			continue
		}
		if ticket := barrier.Wait(s.wake); ticket.Waiting() && s.awaitsBuffers(ticket) {
			return errWait
		}
	}
	return nil
}

// sendMessage publishes the message of a call, and returns the number of its receivers.
func (s *session) sendMessage(m pubsub.Message, args [][]byte) int {
	defer s.srv.replicas.Tell(args...)
	if s.srv.mode.sequence(s, m) {
		return s.subscribers().Receivers(m)
	}
	s.published = true
	return s.subscribers().Publish(m)
}

func (s *session) pubsubChannels(c *engine.Call)      { s.listChannels(c, false) }
func (s *session) pubsubShardChannels(c *engine.Call) { s.listChannels(c, true) }
func (s *session) pubsubNumSub(c *engine.Call)        { s.countSubscribers(c, false) }
func (s *session) pubsubShardNumSub(c *engine.Call)   { s.countSubscribers(c, true) }

func (s *session) pubsubNumPat(c *engine.Call) {
	c.Out.Int(int64(s.knownSubscribers(c).NumPatterns()))
}

func (s *session) listChannels(c *engine.Call, sharded bool) {
	if len(c.Args) > 3 {
		c.Out.Error(admin.ErrSubcommand(c))
		return
	}
	var pattern []byte
	if len(c.Args) == 3 {
		pattern = c.Args[2]
	}
	names := s.knownSubscribers(c).Names(sharded, pattern)
	c.Out.Array(len(names))
	for _, name := range names {
		c.Out.BulkString(name)
	}
}

func (s *session) countSubscribers(c *engine.Call, sharded bool) {
	c.Out.Array(2 * (len(c.Args) - 2))
	for _, name := range c.Args[2:] {
		c.Out.Bulk(name)
		c.Out.Int(int64(s.knownSubscribers(c).Count(sharded, name)))
	}
}

// subscribers returns the subscribers that the session's replies count. As in Redis Cluster, the
// cluster port counts only those of one node.
func (s *session) subscribers() pubsub.View {
	if s.caller.OneSlot() {
		return s.srv.pubsub.Local()
	}
	return s.srv.pubsub.Cluster()
}

// pubsubMayRunLong reports whether a pub/sub command may wait, or visits too many names for an event loop.
func (s *session) pubsubMayRunLong(cmd *command.Command, args [][]byte) bool {
	if request.Publishes(cmd) {
		return s.subscribers().SlowToPublish(args[1])
	}
	if cmd.Parent() != nil && s.srv.mode.pendingCounts(s) != nil {
		return true
	}
	switch cmd.FullName() {
	case "pubsub|channels":
		return s.subscribers().SlowToList(pubsub.Channels)
	case "pubsub|shardchannels":
		return s.subscribers().SlowToList(pubsub.Shards)
	case "pubsub|numpat":
		return s.subscribers().SlowToList(pubsub.Patterns)
	}
	return false
}

// subscriptions returns the session's, made if there are none.
func (s *session) subscriptions() *pubsub.Subscriber {
	subs := s.subs.Load()
	if subs == nil {
		subs = s.srv.pubsub.NewSubscriber(s)
		subs.AcceptsEvent, subs.OnGap = s.srv.mode.keyEventFilter(s), s.closeForGap
		s.subs.Store(subs)
	}
	return subs
}

// Send sends a message to the client. Any goroutine may call it.
func (s *session) Send(b []byte) {
	if h := s.held.Load(); h == nil || !h.messages.Load() || !h.add(s, b) {
		s.conn.Send(b)
	}
}

// SendParts is Send for a message whose body other messages share.
func (s *session) SendParts(head, body []byte) {
	if h := s.held.Load(); h != nil && h.messages.Load() {
		s.Send(slices.Concat(head, body))
		return
	}
	s.conn.SendParts(head, body)
}

// Proto is the version of the protocol that the client speaks.
func (s *session) Proto() int { return s.caller.Proto() }

// classify puts the session under the output limit that it falls under by now.
func (s *session) classify() {
	if s.subscribed() || s.is(monitoring) {
		s.conn.SetClass(network.PubSub)
		return
	}
	s.conn.SetClass(network.Normal)
}

// subscribed tells whether the session listens to anything. Any goroutine may ask.
func (s *session) subscribed() bool {
	subs := s.subs.Load()
	return subs != nil && subs.Count(pubsub.Channels)+subs.Count(pubsub.Patterns)+subs.Count(pubsub.Shards) > 0
}

// subscriptionBytes is what the session's subscriptions take. Any goroutine may ask.
func (s *session) subscriptionBytes() int64 {
	if subs := s.subs.Load(); subs != nil {
		return subs.Bytes()
	}
	return 0
}

// unsubscribeAll ends all subscriptions without a word.
func (s *session) unsubscribeAll() {
	if subs := s.subs.Swap(nil); subs != nil {
		subs.Close()
		s.classify()
	}
}
