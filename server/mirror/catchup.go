package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// A cluster that returns from an outage has outdated keys, and a write to one would replace the newer value in both
// clusters. It therefore asks the target of each of its mirrors, which is the source of the opposite mirror, whether
// that still has old changes to send. Every wait is limited, because the cluster must become writable.

const (
	askEvery = 100 * time.Millisecond

	// catchUpStall is how long a source may send nothing. It covers stallFirst, after which the source reconnects.
	catchUpStall = 30 * time.Second
	// catchUpMost limits the wait for a source that keeps sending, but cannot keep up with its writers.
	catchUpMost = 5 * time.Minute
	// catchUpElection is how long a source may have no leader. It can send nothing then, so it counts as unreachable.
	catchUpElection = 5 * time.Second
	// catchUpSettle is the shortest time after which a lag that does not shrink counts as the usual lag of the link.
	catchUpSettle = 3 * time.Second
)

var (
	errSourceStalled = fmt.Errorf("the other cluster has changes to send, but has sent none for %v; run cached mirrors there", catchUpStall)
	errSourceDown    = errors.New("the other cluster is unavailable")
	errSourceSlow    = fmt.Errorf("it has taken more than %v", catchUpMost)
)

// CatchUp waits until this cluster has the changes that the targets of its mirrors of values send to it. The error
// names the mirrors for which it has given up. loaded reports whether all partitions can receive changes.
func (g *Group) CatchUp(ctx context.Context, loaded func() bool) error {
	current := func() []*running {
		g.mu.Lock()
		defer g.mu.Unlock()
		return g.all
	}
	for {
		all := current()
		failures := make([]error, len(all))
		var waits sync.WaitGroup
		for i, r := range all {
			if r.o.Names {
				continue
			}
			waits.Go(func() {
				ctx, cancel := context.WithCancel(ctx)
				defer cancel()
				defer context.AfterFunc(r.ctx, cancel)()
				if err := catchUp(ctx, r.o, loaded); err != nil {
					failures[i] = fmt.Errorf("mirror %s: %w", r.o.Name, err)
				}
			})
		}
		waits.Wait()
		if ctx.Err() != nil || slices.Equal(all, current()) { // otherwise a mirror was replaced or removed meanwhile
			return errors.Join(failures...)
		}
	}
}

// catchUp waits for the target of one mirror.
func catchUp(ctx context.Context, o Options, loaded func() bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, catchUpMost, errSourceSlow)
	defer cancel()

	var l *link
	var sent int64
	trend, led := lagTrend{began: time.Now()}, time.Now()
	for progressed := time.Now(); time.Since(progressed) < catchUpStall; {
		var err error
		if l == nil {
			if l, err = connectAny(ctx, o); err != nil {
				return err
			}
		}

		complete := loaded() // before Life, which changes if a partition restarts empty
		r, err := l.call("MIRROR", "HELLO", unsigned(o.Source.Life()), unsigned(o.Source.ClusterNumber()))
		var refused refusal
		switch {
		case errors.As(err, &refused):
			return err
		case err != nil:
			l.conn.Close()
			l = nil
		case len(r.Elems) != 3:
			return protocol.ErrReply
		case r.Elems[0].Int == unavailable:
			if time.Since(led) >= catchUpElection {
				return errSourceDown
			}
		default:
			state, lag := r.Elems[0].Int, time.Duration(r.Elems[2].Int)*time.Millisecond
			if state == noMirror || complete && (state == caughtUp || state == sending && trend.settled(lag)) {
				return nil
			}
			if led = time.Now(); r.Elems[1].Int != sent || !complete {
				sent, progressed = r.Elems[1].Int, time.Now()
			}
		}

		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(askEvery):
		}
	}
	return errSourceStalled
}

// lagTrend follows the lag of a source that is sending.
type lagTrend struct {
	began    time.Time // when the catch-up began
	least    time.Duration
	improved time.Time // when the lag last fell clearly below least
}

// settled reports whether the changes of the outage have arrived, and a longer wait would not reduce the lag.
func (t *lagTrend) settled(lag time.Duration) bool {
	switch {
	case lag >= time.Since(t.began):
		return false
	case t.improved.IsZero() || lag < t.least*3/4:
		t.least, t.improved = lag, time.Now()
	}
	return time.Since(t.improved) >= max(catchUpSettle, t.least)
}

// connectAny connects to the node of the target that replies first. All connections close when ctx ends.
func connectAny(ctx context.Context, o Options) (*link, error) {
	type result struct {
		link *link
		err  error
	}
	results := make(chan result, len(o.Addresses))
	for _, addr := range o.Addresses {
		go func() {
			l, err := (&Mirror{o: o, stall: dialFor}).connect(ctx, addr) // the sender's statistics stay untouched
			if err == nil {
				context.AfterFunc(ctx, func() { l.conn.Close() })
			}
			results <- result{l, err}
		}()
	}

	var r result
	for range o.Addresses {
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case r = <-results:
		}
		if r.err == nil {
			return r.link, nil
		}
	}
	return nil, errors.New(describeFailure(r.err))
}

// The states of the mirrors to one cluster, in the reply to MIRROR HELLO. The highest one counts.
const (
	noMirror = iota
	caughtUp
	sending // the link works, but lags
	behind
	unavailable // no partition has a leader
)

// usualLag is the lag below which a target with unconfirmed changes has caught up.
const usualLag = time.Second

// Backlog returns the state of the mirrors of values to one incarnation of a cluster, the number of changes that
// they have sent, and their lag. Each element of mirrors must be the sum over all nodes.
func Backlog(mirrors []Figures, life, cluster uint64) (state, sent int64, lag time.Duration) {
	for _, f := range mirrors {
		_, reached := f.Delivered[life]
		leaderless := strings.Contains(f.Led, "0")
		if !reached && f.Peer != cluster && (f.Peer != 0 || !leaderless) { // a cluster that is starting knows no target yet
			continue
		}
		state, sent = max(state, caughtUp), sent+f.Sent
		switch {
		case leaderless && !strings.Contains(f.Led, "1"):
			state = unavailable
		case !reached || len(f.Delivered) > 1 || leaderless || f.ToSend > 0 && f.Fault != "":
			state = max(state, behind)
		case f.ToSend > 0 && f.Lag >= usualLag:
			state, lag = max(state, sending), max(lag, f.Lag)
		}
	}
	return state, sent, lag
}
