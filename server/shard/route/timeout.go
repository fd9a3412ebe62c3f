package route

import (
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/command"
)

// blockingCall lets the client's node enforce the timeout of a blocking command while no leader does.
type blockingCall struct {
	until     int64 // ms, by clock.Steady; when its own timeout passes, or 0 if it does not ask to wait
	read      bool  // it changes nothing, so it may run twice
	failsFast bool  // it does not wait for a lost majority, because its client can load the value instead

	lookupUntil int64 // ms, by clock.Steady; 0 unless it was started by lookUpCall
}

func newBlockingCall(cmd *command.Command, args [][]byte) blockingCall {
	call := blockingCall{read: cmd.Is(command.Read), failsFast: cmd.Is(command.Claims)}
	if ms := cmd.MaxWait(args); ms > 0 {
		call.until = clock.Steady() + ms
	}
	return call
}

// mayWait reports whether a batch is a blocking call that asks to wait, unlike XREADGROUP without BLOCK.
func (b *batch) mayWait() bool { return b.blocking.until != 0 }

// extendWait updates the deadline of a blocking call after a failed attempt, and reports whether the call is still
// within its own timeout. The request timeout starts after that, so that a call which expires during a failover
// still gets its reply from the next leader.
func (rt *Router) extendWait(b *batch, now int64) (waiting bool) {
	call, timeout := &b.blocking, rt.host.Timeout().Milliseconds()
	if call.until == 0 {
		return false
	}
	if now < call.lookupUntil {
		b.Deadline = max(b.Deadline, now+timeout)
		return true
	}
	if b.Cancelled.Load() { // it only needs time to collect a reply
		call.until = min(call.until, now+timeout)
	}
	b.Deadline = max(b.Deadline, min(now, call.until)+timeout)
	return now < call.until && !(call.failsFast && rt.leaders.LacksMajority(b.Partition))
}
