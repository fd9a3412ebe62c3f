package cli

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/cachedserver/cached/protocol"
)

const (
	tracePollInterval = 25 * time.Millisecond
	traceTimeout      = 10 * time.Second // after which the recording continues without a node
)

// traceBatch is a node's reply to TRACE READ, or the error that ended its recording.
type traceBatch struct {
	addr                string
	now, dropped, reads int64
	events              []traceEvent
	err                 error
}

type traceEvent struct {
	time, hash, size, ttl, db, partition int64
	op, key                              string
}

// collect polls one node until ctx is done.
func (t *tracer) collect(ctx context.Context, addr string, batches chan<- traceBatch) error {
	node := t.target
	node.addr = addr
	a, err := node.dial()
	if err != nil {
		return err
	}
	defer a.close()
	start := []string{"TRACE", "START", strconv.FormatFloat(t.rate, 'g', -1, 64)}
	if t.names {
		start = append(start, "NAMES")
	}
	id, err := a.askFor(traceTimeout, start...)
	if err != nil {
		return err
	}
	poll := time.NewTicker(tracePollInterval)
	defer poll.Stop()
	for last := false; !last; {
		<-poll.C
		last = ctx.Err() != nil
		r, err := a.askFor(traceTimeout, "TRACE", "READ", string(id.Str))
		if err != nil {
			return err
		}
		b, ok := parseTraceBatch(addr, r)
		if !ok {
			return errors.New("unexpected reply to TRACE READ")
		}
		batches <- b
	}
	a.askFor(traceTimeout, "TRACE", "STOP", string(id.Str)) //nolint:errcheck // an unread trace ends by itself
	return nil
}

func parseTraceBatch(addr string, r protocol.Reply) (b traceBatch, ok bool) {
	if len(r.Elems) < 4 {
		return b, false
	}
	b = traceBatch{addr: addr, now: r.Elems[0].Int, dropped: r.Elems[1].Int, reads: r.Elems[2].Int}
	for _, event := range r.Elems[3].Elems {
		f := event.Elems
		if len(f) < 8 {
			return b, false
		}
		b.events = append(b.events, traceEvent{
			time: f[0].Int, op: string(f[1].Str), hash: f[2].Int, key: string(f[3].Str),
			size: f[4].Int, ttl: f[5].Int, db: f[6].Int, partition: f[7].Int,
		})
	}
	return b, true
}
