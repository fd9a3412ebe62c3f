package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/errtext"
)

const (
	// glance is the pause between looks during a hand-over.
	glance = time.Millisecond
	// askAgain is how often the one that takes over is asked how far it is.
	askAgain = 5 * time.Millisecond
	// nearEnough is how many entries the one that takes over may lack when proposals
	// begin to wait for it.
	nearEnough = 1024
)

var (
	errBehind   = errors.New("the target node is unreachable or too far behind")
	errIgnored  = errors.New("timed out waiting for the target node to become the leader")
	errGaveUp   = errors.New("the leader called an election instead")
	errNoTarget = errors.New("the chosen node is not eligible to become the leader")
	errHanding  = errors.New("an earlier leadership transfer is still in progress")
)

// TransferLeadership hands leadership to the first of the given voters ("": any voter) that
// answers and has nearly all of the log. The lease ends before the order is sent to it. If
// it neither refuses nor takes over, this replica calls an election. For the last entries and the
// order proposals are refused with ErrBusy, and wait where they are queued.
//
// Raft's own transfer is not used. It leaves its orders to a follower's
// replication in a channel of one place; if that follower answers nothing, and
// leadership is lost while a second transfer waits for the place, it waits for
// ever, and Raft refuses every entry and every change of the configuration in all
// later terms of this replica, while it goes on to beat as their leader.
func (g *Group) TransferLeadership(ctx context.Context, targets ...ServerID) error {
	term := g.Leads()
	if term == 0 {
		return g.notLeading()
	}
	if !g.handing.CompareAndSwap(false, true) {
		return errtext.Classify(ErrTransfer, errHanding)
	}
	ended := make(chan error, 1)
	g.background.Add(1)
	go func() {
		defer g.background.Done()
		ended <- g.handOver(ctx, term, targets)
	}()
	var err error
	select {
	case err = <-ended:
	case <-ctx.Done():
		err = ctx.Err()
	case <-g.stopped:
		err = ErrClosed
	}
	if !g.current(term) && !errors.Is(err, errGaveUp) {
		return nil
	}
	return errtext.Classify(ErrTransfer, err)
}

// handOver returns when this replica leads no more, or why it still does. Nothing waits
// before the one that takes over has shown that it lives and is near: a node that has
// just died is offered leadership like any other until its death is noticed.
func (g *Group) handOver(ctx context.Context, term uint64, targets []ServerID) error {
	defer g.handing.Store(false)
	voters := g.otherVoters()
	if !slices.Contains(targets, "") {
		voters = slices.DeleteFunc(voters, func(id ServerID) bool { return !slices.Contains(targets, id) })
	}
	if len(voters) == 0 {
		return errNoTarget
	}
	defer g.awaitRevocation()()
	to, err := g.awaitCaughtUp(ctx, 2*g.opts.Timings.Election, term, nearEnough, voters)
	if err != nil {
		return err
	}
	g.lease.suspend()
	defer g.lease.resume(term)
	if prepare := g.opts.Events.Transferring; prepare != nil {
		ctx, cancel := context.WithTimeout(ctx, g.opts.Timings.Election)
		prepare(ctx)
		cancel()
	}
	g.proposals.pause()
	defer g.proposals.resume()
	if _, err := g.awaitCaughtUp(ctx, g.opts.Timings.Election, term, 0, []ServerID{to}); err != nil {
		return err
	}
	return g.orderTakeOver(term, to)
}

// orderTakeOver is the last step of a hand-over. It ends the term unless the target refuses.
func (g *Group) orderTakeOver(term uint64, to ServerID) error {
	err := g.sendOrder(term, to)
	if err == nil || isRefusal(err) || !g.current(term) {
		return err
	}

	// The order may still arrive, so this term can have no lease again. The next term makes the order stale.
	g.voteLease.noteTimeoutNow(term)
	if err := g.campaignNow(context.Background()); err != nil {
		return err
	}
	return fmt.Errorf("%w; %w", err, errGaveUp)
}

// isRefusal reports whether the target has refused an order to take over. Only the text of an error crosses the bus.
func isRefusal(err error) bool {
	return err != nil && strings.HasSuffix(err.Error(), errMayNot.Error())
}

// sendOrder tells a voter to campaign, and waits until the term has ended.
func (g *Group) sendOrder(term uint64, to ServerID) error {
	req := raft.TimeoutNowRequest{RPCHeader: g.wire.header()}
	if err := g.wire.TimeoutNow(raft.ServerID(to), raft.ServerAddress(to), &req, &raft.TimeoutNowResponse{}); err != nil {
		return err
	}
	for end := time.Now().Add(2 * g.opts.Timings.Election); g.current(term); time.Sleep(glance) {
		if time.Now().After(end) {
			return errIgnored
		}
	}
	return nil
}

func (g *Group) otherVoters() (ids []ServerID) {
	for _, s := range publish(0, g.raft().GetConfiguration().Configuration()).Servers {
		if s.Voter && s.ID != g.opts.Local {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// awaitCaughtUp asks servers where their logs end until one lacks at most lag entries of this
// replica's, and returns that one. For a lag of 0 nothing of this log may be on its way
// to be committed either.
func (g *Group) awaitCaughtUp(ctx context.Context, patience time.Duration, term, lag uint64, servers []ServerID) (ServerID, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	reached := make(chan ServerID, len(servers))
	for _, id := range servers {
		g.background.Go(func() {
			for ctx.Err() == nil && g.current(term) {
				if (lag > 0 || g.proposals.drained()) && g.lagsAtMost(id, term, lag) {
					reached <- id
					return
				}
				time.Sleep(askAgain)
			}
			reached <- ""
		})
	}
	for range servers {
		select {
		case id := <-reached:
			if id != "" {
				return id, nil
			}
		case <-ctx.Done():
			return "", errBehind
		}
	}
	return "", errBehind
}

// lagsAtMost asks a server once whether it lacks at most lag entries of this log.
func (g *Group) lagsAtMost(id ServerID, term, lag uint64) bool {
	ours := g.raft().LastIndex()
	theirs, err := g.wire.ownHeartbeat(id, term)
	return err == nil && theirs+lag >= ours && g.peers.get(raft.ServerID(id), term).agrees()
}
