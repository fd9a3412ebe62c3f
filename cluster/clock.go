package cluster

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/overload"
)

// This file exchanges clock readings with the other members. Package clock decides on the time.

const (
	clockPanel = 7 // the most clocks that vote, including this node's

	clockPeriod       = 2 * time.Second
	clockUrgentPeriod = 250 * time.Millisecond
	clockFirstRetry   = 10 * time.Millisecond // doubles up to clockUrgentPeriod
	clockTimeout      = 10 * time.Second      // a late reply is imprecise, but still exposes a large error

	// clockGrace is how long after its start a node may be unchecked before that is reported.
	clockGrace = 5 * time.Second
)

// clockState coordinates the clock loop with the other goroutines.
type clockState struct {
	clockNews   chan struct{} // a reading has arrived
	clockUpdate sync.Mutex    // serializes updateClock
}

// clockIsOff reports whether the clock bars this node from leading, because it is unchecked or wrong.
func (n *Node) clockIsOff() bool { return barsLeading(n.options.Clock.Status().Condition()) }

func barsLeading(c clock.Condition) bool { return c == clock.Unchecked || c == clock.Off }

// lacksReplies reports whether the clock is unchecked only because the other nodes have stopped replying.
// Nothing then suggests that a clock is wrong.
func (n *Node) lacksReplies(s clock.Status) bool {
	return s.Condition() == clock.Unchecked && !n.options.Clock.Read().Time.IsZero()
}

// A request with a body asks for the wall clock and, once it is checked, the node's time.
// Earlier releases send no body, and ignore one. They expect and return a single reading.
var askForBothClocks = []byte{1}

// askAfterJump also tells the peer that a forward step may be coming, which its own wall clock may not show.
var askAfterJump = []byte{2}

// clockMayStep reports whether this node knows that a forward step may be coming.
func (n *Node) clockMayStep() bool {
	return n.options.Clock.StepPending() || n.options.Clock.Jumped(time.Now())
}

func (n *Node) serveClock(r bus.Request) {
	if len(r.Body) == 0 {
		r.Reply(binary.LittleEndian.AppendUint64(nil, uint64(n.options.Clock.Now().UnixNano())))
		return
	}
	if slices.Equal(r.Body, askAfterJump) && !n.clockMayStep() {
		n.options.Clock.RequestUpdate()
	}
	r.Reply(encodeReading(n.options.Clock.Read()))
}

func encodeReading(r clock.Reading) []byte {
	b := binary.LittleEndian.AppendUint64(nil, uint64(r.Wall.UnixNano()))
	if r.Time.IsZero() {
		return b
	}
	return binary.LittleEndian.AppendUint64(b, uint64(r.Time.UnixNano()))
}

func decodeReading(b []byte) (r clock.Reading, ok bool) {
	if len(b) < 8 {
		return r, false
	}
	r.Wall = time.Unix(0, int64(binary.LittleEndian.Uint64(b)))
	if len(b) >= 16 {
		r.Time = time.Unix(0, int64(binary.LittleEndian.Uint64(b[8:])))
	}
	return r, true
}

// clockVoters returns the other members whose clocks count.
func (n *Node) clockVoters() []NodeID {
	var ids []NodeID
	for id, m := range n.Meta().Nodes {
		if id != n.me.Node && m.State != meta.Removed && !m.Silent {
			ids = append(ids, id)
		}
	}
	return ids
}

// clockQuorum returns how many clocks must agree. Until this incarnation is a member, the metadata
// may be empty or outdated, so the node does not conclude that it is alone.
func (n *Node) clockQuorum() clock.Quorum {
	q := clock.Quorum{Majority: min(len(n.clockVoters())+1, clockPanel)/2 + 1, Fallback: 2}
	if !n.isMember() {
		q.Majority = max(q.Majority, 2)
	} else if q.Majority == 1 || n.metadata.leads() && n.metadata.voters() == 1 {
		q.Fallback = 1
	}
	return q
}

// askClocks requests readings from the panel, which prefers reachable members. It follows the order of
// the IDs, so that all nodes of a large cluster follow the same clocks.
func (n *Node) askClocks() {
	ids := n.clockVoters()
	slices.Sort(ids)
	if len(ids) >= clockPanel {
		unreachable := slices.DeleteFunc(slices.Clone(ids), n.Responds)
		ids = slices.DeleteFunc(ids, func(id NodeID) bool { return slices.Contains(unreachable, id) })
		ids = append(ids, unreachable...)[:clockPanel-1]
	}
	request := askForBothClocks
	if n.clockMayStep() && n.Feature() >= meta.FeatureRelease8 {
		request = askAfterJump
	}
	for _, id := range ids {
		sent := time.Now()
		n.bus.CallAsync(id, kindClock, request, clockTimeout, func(b []byte, err error) {
			if r, ok := decodeReading(b); ok && err == nil {
				n.options.Clock.Observe(id, sent, r)
				wake(n.clockNews)
			}
		})
	}
}

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// checkClockSoon is called before replicas are opened, so that the first election need not wait
// for the clock loop. A node that is alone is checked when it returns. It returns clockIsOff.
func (n *Node) checkClockSoon() (barred bool) {
	if n.options.Clock.Status().Condition() == clock.Unchecked {
		n.updateClock()
		n.options.Clock.RequestUpdate()
	}
	return n.clockIsOff()
}

// clockLoop asks for readings periodically, and updates the clock whenever one arrives.
func (n *Node) clockLoop() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	retry, urgent, logged := clockFirstRetry, false, clock.OK
	for {
		ask := true
		select {
		case <-n.ctx.Done():
			return
		case <-n.clockNews:
			ask = false
		case <-n.options.Clock.UpdateRequests():
			retry = clockFirstRetry
		case <-timer.C:
		}
		if ask {
			n.askClocks()
		}
		status := n.updateClock()
		logged = n.logClock(logged, status)
		if status.Urgent && (ask || !urgent) {
			timer.Reset(retry)
			retry = min(2*retry, clockUrgentPeriod)
		} else if ask {
			timer.Reset(alarm.UntilNext(clockPeriod))
		}
		urgent = status.Urgent
	}
}

// updateClock applies the recent readings, and tells the groups if that changes whether this node may lead.
func (n *Node) updateClock() clock.Status {
	n.clockUpdate.Lock()
	defer n.clockUpdate.Unlock()
	was := n.candidacy()
	if step := n.options.Clock.Update(n.clockQuorum()); step.Abs() > clock.Bound {
		n.log.Warn("stepped this node's time to match the cluster's clocks", "by", step.Round(time.Millisecond))
	}
	if n.candidacy() != was {
		n.applyMayLead()
	}
	return n.options.Clock.Status()
}

// logClock logs a condition that differs from the last one logged, and returns the last one logged.
func (n *Node) logClock(last clock.Condition, s clock.Status) clock.Condition {
	now, behind := s.Condition(), s.Behind.Round(time.Millisecond)
	switch {
	case now == last, now == clock.Unchecked && (time.Since(n.started) < clockGrace || !n.Meta().Born()):
		return last
	case now == clock.Unchecked:
		n.logUnchecked(s)
	case now == clock.Off:
		n.log.Error("clock skew is too large; this node leads only as a last resort until its clock is synchronized with the other nodes", "behind", behind)
	case now == clock.Disputed:
		n.log.Error("this node's clock disagrees with another node's, and no majority decides which is right; synchronize the clocks with NTP", "behind", behind)
	case last == clock.Unchecked:
		n.log.Info("another node has replied and confirmed the time; this node can be a leader")
	default:
		n.log.Info("clock skew is back within the limit")
	}
	return now
}

// logUnchecked logs why the clock is unchecked.
func (n *Node) logUnchecked(s clock.Status) {
	switch {
	case n.lacksReplies(s) && n.cpuShortage() != overload.None:
		n.log.Warn("this node is short of CPU and has processed no reply from another node for several seconds; it will not act as a leader until it does", "source", n.cpuShortage())
	case n.lacksReplies(s):
		n.log.Warn("no other node has replied for several seconds; this node will not act as a leader until one does. Check that the nodes are running, and check the network and the CPU load")
	default:
		n.log.Warn("cannot check this node's clock, because no other node replies or the clocks disagree; this node will not act as a leader until the check succeeds")
	}
}
