package push

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/pubsub"
)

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

func (p *Client) subscribe(c *engine.Call)    { p.listen(c, &byChannel) }
func (p *Client) psubscribe(c *engine.Call)   { p.listen(c, &byPattern) }
func (p *Client) ssubscribe(c *engine.Call)   { p.listen(c, &byShard) }
func (p *Client) unsubscribe(c *engine.Call)  { p.leave(c, &byChannel) }
func (p *Client) punsubscribe(c *engine.Call) { p.leave(c, &byPattern) }
func (p *Client) sunsubscribe(c *engine.Call) { p.leave(c, &byShard) }

// count is the number that a confirmation tells: channels and patterns count together.
func (w *way) count(subs *pubsub.Subscriber) int {
	if w.Kind == pubsub.Shards {
		return subs.Count(pubsub.Shards)
	}
	return subs.Count(pubsub.Channels) + subs.Count(pubsub.Patterns)
}

// listen confirms each channel before it is listened to, so that no message can
// come first.
func (p *Client) listen(c *engine.Call, w *way) {
	subs := p.subscriptions()
	if err := p.srv.o.Node.CheckSubscriptions(subs.BytesWith(w.Kind, c.Args[1:])); err != nil {
		c.Out.Error(err)
		return
	}
	held := p.holdConfirmations()
	if p.exactPubSub() && p.session.OnWorker() {
		p.uncounted = true
		p.beginHold(true)
	}
	for _, name := range c.Args[1:] {
		if db, isEvent := pubsub.EventDatabase(name); isEvent {
			p.caller.NoteDatabase(db)
		}

		name := string(name)
		count := w.count(subs)
		if !subs.Listens(w.Kind, name) {
			count++
		}
		mark := c.Out.Mark()
		confirm(c.Out, w.begin, []byte(name), count)
		if held {
			p.HoldReply(c.Out, mark)
		}
		subs.Add(w.Kind, name)
	}
	p.classify()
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
func (p *Client) leave(c *engine.Call, w *way) {
	subs := p.subscriptions()
	listened := p.Subscribed()
	held := listened && p.holdConfirmations()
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
	p.classify()
	if p.batch.InExec() || p.session.OnWorker() || !listened { // EXEC has it in its reply
		p.uncounted = p.uncounted || listened && p.exactPubSub()
		said.MoveTo(c.Out)
		return
	}
	if held {
		p.HoldReply(&said, 0)
		return
	}
	p.session.PutAside(c, false, func(out *protocol.Writer, _ func() bool) { said.MoveTo(out) })
}

// subscriptions returns the session's, made if there are none.
func (p *Client) subscriptions() *pubsub.Subscriber {
	subs, space := p.subs.Load(), p.rules().Namespace()
	if subs == nil || subs.Namespace != space && !p.Subscribed() {
		subs = p.srv.o.Hub.NewSubscriber(receiver{p})
		subs.Namespace, subs.MayUse = space, p.MayUse
		subs.Databases, subs.Shown = p.rules().Databases(), p.caller.ShownDatabases
		subs.AcceptsEvent, subs.OnGap = p.keyEventFilter(), p.closeForGap
		p.subs.Store(subs)
	}
	return subs
}

// classify puts the session under the output limit that it falls under by now.
func (p *Client) classify() {
	if p.Subscribed() || p.session.Monitoring() {
		p.conn.SetClass(network.PubSub)
		return
	}
	p.conn.SetClass(network.Normal)
}

// Subscribed tells whether the session listens to anything. Any goroutine may ask.
func (p *Client) Subscribed() bool {
	subs := p.subs.Load()
	return subs != nil && subs.Count(pubsub.Channels)+subs.Count(pubsub.Patterns)+subs.Count(pubsub.Shards) > 0
}

// SubscriptionBytes is what the session's subscriptions take. Any goroutine may ask.
func (p *Client) SubscriptionBytes() int64 {
	if subs := p.subs.Load(); subs != nil {
		return subs.Bytes()
	}
	return 0
}

// UnsubscribeAll ends all subscriptions without a word.
func (p *Client) UnsubscribeAll() {
	if subs := p.subs.Swap(nil); subs != nil {
		subs.Close()
		p.classify()
	}
}

// Subscriber returns the client's subscriptions, or nil if it has never had any. Any goroutine may ask.
func (p *Client) Subscriber() *pubsub.Subscriber { return p.subs.Load() }
