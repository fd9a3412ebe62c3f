package client

import (
	"context"
	"errors"

	"github.com/redis/rueidis"
)

// mostAsked is how often one node is asked for one answer. A node of cached may send a
// client to where it is already, once for each leader that was lost or replaced, so that
// the client looks at the slots anew.
const mostAsked = 5

// answer is what the transport answered to q. If the node of q's key cannot be reached,
// the others are asked who has taken over: rueidis finds that out only within a second,
// and until then all requests for the keys of a node that was stopped would fail.
func (c *Client) answer(ctx context.Context, l *link, q *request, r rueidis.RedisResult) (rueidis.RedisMessage, error) {
	m, err := r.ToMessage()
	var dial *dialError
	if err == nil || !l.cluster || !errors.As(err, &dial) || dial.stalled {
		return m, err
	}
	nodes, asked, next := l.Nodes(), map[string]int{}, ""
	for ctx.Err() == nil {
		if nodes[next] == nil || asked[next] == mostAsked {
			next = unasked(nodes, asked)
		}
		node := nodes[next]
		if node == nil {
			break
		}
		asked[next]++
		m, other := q.ask(ctx, node).ToMessage()
		if re, answered := rueidis.IsRedisErr(other); answered {
			if addr, moved := re.IsMoved(); moved {
				next = addr
				continue
			}
		}
		if !errors.As(other, &dial) || dial.stalled {
			return m, other
		}
		delete(nodes, next)
	}
	return m, err
}

// unasked is the address of a node that was not asked yet, "" if all were.
func unasked(nodes map[string]rueidis.Client, asked map[string]int) string {
	for addr := range nodes {
		if asked[addr] == 0 {
			return addr
		}
	}
	return ""
}
