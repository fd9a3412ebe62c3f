package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/redis/rueidis"
)

// feed keeps near up to date from cached's stream of invalidations, which tells on
// any node of the whole cluster: one of them is followed, and another when it fails.
// It begins with the stream's present cursor; a gap, or a link that breaks, drops all
// that is near, and nothing is stored before the stream has begun anew.
type feed struct {
	c    *Client
	l    *link
	last string // the node that was followed last
}

const (
	feedBlock    = time.Second
	feedCount    = "1000"
	feedPause    = 50 * time.Millisecond // after a failure, doubled up to the next
	feedMostIdle = time.Second
	kindsWidth   = 2 // kind and name by turns
)

// run follows nodes until the client is closed. near is deaf when it begins. first is
// closed once it hears, or has failed to.
func (f *feed) run(first chan struct{}) {
	begun := sync.OnceFunc(func() { close(first) })
	defer begun()
	pause := feedPause
	for f.c.life.Err() == nil {
		heard := false
		err := f.listen(func() { heard = true; begun() })
		begun()
		if heard {
			pause = feedPause
		}
		if f.c.life.Err() == nil {
			f.c.opts.logger.Warn("client: cannot receive cache invalidations from the server; reconnecting", "node", f.last, "err", causeText(err))
			sleep(f.c.life, pause)
			pause = min(2*pause, feedMostIdle)
		}
	}
}

// listen hears a node until its stream breaks.
func (f *feed) listen(begun func()) error {
	node, err := f.pick()
	if err != nil {
		return err
	}
	cursor, _, err := f.next(f.c.life, node, nil)
	if err != nil {
		return err
	}
	f.c.near.hear()
	defer func() {
		f.c.near.deafen()
		f.c.near.drops.Add(1)
	}()
	begun()
	return f.follow(f.c.life, node, cursor)
}

// pick chooses a node, another than the last. Its transport is looked up each time:
// that of a node that left and came back is another.
func (f *feed) pick() (rueidis.Client, error) {
	nodes := f.l.Nodes()
	if len(nodes) > 1 {
		delete(nodes, f.last)
	}
	for addr, node := range nodes { // order: by lot, so that clients spread
		f.last = addr
		return node, nil
	}
	return nil, errNoNodes
}

var errNoNodes = errors.New("no server is available")

// follow applies what the stream tells until it breaks.
func (f *feed) follow(ctx context.Context, node rueidis.Client, cursor string) error {
	for {
		next, told, err := f.next(ctx, node, []string{cursor, "COUNT", feedCount, "BLOCK", ms(feedBlock)})
		if err != nil {
			return err
		}
		for i := 0; i+1 < len(told); i += kindsWidth {
			f.apply(told[i], told[i+1])
		}
		cursor = next
	}
}

func (f *feed) apply(kind, name string) {
	switch kind {
	case "key":
		f.c.near.dropStored(name)
	case "tag":
		f.c.near.dropTag(name)
	default:
		f.c.near.dropAll()
	}
}

// next asks for what comes behind a cursor: the new one, and kinds and names by
// turns. A gap is told as a flush.
func (f *feed) next(ctx context.Context, node rueidis.Client, args []string) (cursor string, told []string, err error) {
	// The transport heeds the end of a context only if it has no deadline: Close would wait
	// for the answer.
	ctx, cancel := context.WithCancelCause(ctx)
	defer time.AfterFunc(feedBlock+f.c.opts.timeout, func() { cancel(context.DeadlineExceeded) }).Stop()
	defer cancel(nil)
	m, err := node.Do(ctx, node.B().Arbitrary("INVALIDATIONS").Args(args...).Blocking()).ToMessage()
	if err != nil {
		return "", nil, cmp.Or(context.Cause(ctx), err)
	}
	parts, err := Value{m}.Array()
	if err != nil {
		return "", nil, failuref(nil, err, "cannot parse the result of INVALIDATIONS")
	}
	if len(parts) != 3 {
		return "", nil, fmt.Errorf("the reply to INVALIDATIONS has %d elements instead of 3", len(parts))
	}
	if cursor, err = parts[0].Text(); err != nil {
		return "", nil, err
	}
	gap, err := parts[1].Int()
	if err != nil {
		return "", nil, err
	}
	if told, err = parts[2].Texts(); err == nil && gap != 0 {
		told = append([]string{"flush", ""}, told...)
	}
	return cursor, told, err
}
