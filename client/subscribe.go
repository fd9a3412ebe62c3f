package client

import (
	"context"
	"iter"
	"strings"
	"sync"

	"github.com/redis/rueidis"
)

// Message is what was published on a channel.
type Message struct {
	Channel string
	Pattern string // that matched, for channels given as patterns
	Payload []byte
}

// Subscribe gives what is published on channels, from the moment when the range
// begins; a channel with one of *?[ in it is a pattern. The subscription has a
// connection of its own, and ends with the loop or with ctx, whose error then
// comes last. When the connection breaks, the range gets ErrGap once messages
// may have been missed, and goes on with a new connection unless the loop ends.
//
// The subscription buffers up to 32 MiB of messages while the loop is busy, however long that
// takes. If the loop falls further behind, it may get ErrGap after the buffered messages.
func (c *Client) Subscribe(ctx context.Context, channels ...string) iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) {
		plain, patterns := split(channels)
		for attempt := 1; ; {
			began, err := c.listen(ctx, plain, patterns, yield)
			switch {
			case err == errEnough:
				return
			case ctx.Err() != nil:
				yield(Message{}, ctx.Err())
				return
			case c.closed.Load():
				yield(Message{}, &Error{"SUBSCRIBE", ErrClosed, err})
				return
			}
			if began {
				attempt = 1
			}
			if !yield(Message{}, &Error{"SUBSCRIBE", ErrGap, err}) {
				return
			}
			sleep(ctx, c.budget.pause(attempt))
			attempt++
		}
	}
}

func split(channels []string) (plain, patterns []string) {
	for _, ch := range channels {
		if strings.ContainsAny(ch, "*?[") {
			patterns = append(patterns, ch)
		} else {
			plain = append(plain, ch)
		}
	}
	return plain, patterns
}

// errEnough: the loop over the subscription was left.
var errEnough = errNoNode("the caller stopped reading the subscription")

// listen holds one connection's subscription; began: it came to be.
func (c *Client) listen(ctx context.Context, plain, patterns []string, yield func(Message, error) bool) (began bool, err error) {
	conn, err := c.dedicate(ctx, &request{name: "SUBSCRIBE", route: -1})
	if err != nil {
		return false, err
	}
	messages := newInbox(subscriptionBuffer)
	lost := conn.SetPubSubHooks(rueidis.PubSubHooks{OnMessage: func(m rueidis.PubSubMessage) {
		messages.put(Message{m.Channel, m.Pattern, []byte(m.Message)})
	}})
	// Messages may come before the last channel is confirmed, so that is waited for
	// on the side.
	ready := make(chan error, 1)
	asking, stop := context.WithTimeout(ctx, c.opts.timeout)
	var wg sync.WaitGroup
	defer func() {
		stop()
		messages.close()
		if err != errEnough {
			conn.node.failOver(ctx, err)
		}
		c.aside(ctx, func() {
			wg.Wait() // in a Redis Cluster, the handshake ignores cancellation
			conn.release()
		})
	}()
	wg.Go(func() { ready <- subscribe(asking, conn, plain, patterns) })
	for broken := false; ; {
		select {
		case err = <-ready:
			began, broken = err == nil, err != nil
		case err = <-lost:
			broken = true
		case <-messages.filled:
		case <-ctx.Done():
			return began, ctx.Err()
		case <-c.life.Done():
			return began, errClosedCall
		}
		if broken {
			messages.close() // the messages that arrived before the failure are still delivered
		}
		for n := messages.len(); n > 0 && ctx.Err() == nil && c.life.Err() == nil; n-- {
			if !yield(messages.take(), nil) {
				return began, errEnough
			}
		}
		if broken {
			return began, err
		}
	}
}

func subscribe(ctx context.Context, conn rueidis.DedicatedClient, plain, patterns []string) error {
	if len(plain) > 0 {
		if err := conn.Do(ctx, conn.B().Subscribe().Channel(plain...).Build()).Error(); err != nil {
			return err
		}
	}
	if len(patterns) > 0 {
		return conn.Do(ctx, conn.B().Psubscribe().Pattern(patterns...).Build()).Error()
	}
	return nil
}

// Publish sends payload to who listens on channel, and returns how many the
// server knows of.
func (c *Client) Publish(ctx context.Context, channel string, payload []byte) (int64, error) {
	m, err := c.call(ctx, &request{name: "PUBLISH", args: []string{channel, string(payload)}, route: -1})
	if err != nil {
		return 0, err
	}
	return Value{m}.Int()
}
