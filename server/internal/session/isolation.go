package session

import (
	"errors"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/internal/outage"
	"github.com/cachedserver/cached/server/network"
)

// This file moves the clients of a node that is cut off from its cluster. outage.Isolation decides when.

const errIsolated = protocol.Error("CLUSTERDOWN This node is cut off from its cluster; connect to another node, or run cached status")

var errClosedIsolated = errors.New("disconnected the client because this node is cut off from its cluster")

// sentinelFailover is enough time for the majority to name another master to Sentinel clients.
const sentinelFailover = 5 * time.Second

// busAbortLag is the time from a peer's first counting as unresponsive until the bus has discarded the calls in its
// sockets. A write of a client that was disconnected earlier could still arrive after the client's next writes.
const busAbortLag = 300 * time.Millisecond

// CheckIsolation disconnects the applications of a node that is cut off. The master of Sentinel clients does so
// after only busAbortLag, and even if it still serves some partitions, because the majority names another master.
// Other nodes wait, because a leader's crash beside one slow node looks the same, and their clients lose nothing by waiting.
func (srv *Service) CheckIsolation(now time.Time) {
	node := srv.member.Node()
	if node == nil {
		return
	}
	cutOff, delay := srv.outages.CutOff(), busAbortLag
	if cutOff && (!srv.sentinel.Enabled() || node.Meta().Designated.Node != node.ID()) {
		cutOff, delay = !srv.outages.ReachesLeader(), max(outage.IsolatedAfter, clustersetup.CallTimeout(srv.config))
	}
	repeated := srv.isolation.Active()
	if !srv.isolation.Update(now, cutOff, delay) {
		return
	}
	if !repeated {
		srv.logger.Warn("this node is cut off from its cluster; closing client connections so that clients move to another node")
	}
	for _, s := range srv.sessions() {
		s.conn.Post(s.closeForIsolation)
	}
}

// closeForIsolation closes the connection unless it is still useful.
func (s *session) closeForIsolation(c *network.Conn) {
	last := s.last.Load()
	// A new connection that has only logged in may be an operator's.
	loggingIn := (last == nil || last.Group == "connection") && !s.push.Subscribed() && time.Since(c.Opened()) < s.srv.isolation.Duration()
	readsLocalPrefix := s.srv.ks.Leveled() && last != nil && last.Is(command.Read)
	switch p := s.wait.call.Load(); {
	case !s.srv.isolation.Active(), administers(last), configures(last):
	case p != nil && p.blocks():
		c.Kill(errClosedIsolated)
	case s.readsWhileCutOff(), (loggingIn || readsLocalPrefix) && !s.is(failedCutOff):
	case p == nil:
		c.CloseAfterFlush()
	case s.srv.sentinel.Enabled():
		c.Kill(errClosedIsolated)
	default: // the reply reports whether a write may have taken effect
		s.set(closing)
	}
}

// readsWhileCutOff reports whether the session's consistency level still allows reads from the local replicas.
func (s *session) readsWhileCutOff() bool {
	return s.age == command.AnyAge || int64(s.age) > s.srv.isolation.Duration().Milliseconds()
}

// failsPing reports whether PING returns errIsolated.
func (s *session) failsPing() bool {
	return s.srv.isolation.Active() && s.srv.outages.CutOff() && !s.readsWhileCutOff()
}

// checkIsolatedReply is called with the reply that starts at mark, and notes an error on a node that is cut off.
//
// During a Sentinel failover, it closes the connection instead of sending the error, so that the client asks for
// the new master. Commands fail before the node counts as cut off.
func (s *session) checkIsolatedReply(mark int) {
	cutOffFor := s.srv.isolation.Duration()
	if cutOffFor == 0 && !s.srv.sentinel.Enabled() {
		return
	}
	out := s.conn.Out()
	if reply, _ := out.Since(mark); len(reply) == 0 || reply[0] != '-' || s.caller.Forwarded() || administers(s.last.Load()) {
		return
	}
	s.switchTo(failedCutOff, cutOffFor > 0)
	if !s.srv.sentinel.Enabled() || cutOffFor > sentinelFailover || s.age == command.AnyAge {
		return
	}
	if node := s.srv.member.Node(); node != nil && !node.ReachesMajority() {
		out.Truncate(mark)
		s.conn.CloseAfterFlush()
	}
}

// administers reports whether a connection's last command, which may be nil, marks it as an operator's.
// Such connections stay open, so that a node that is cut off can be inspected and recovered.
func administers(last *command.Command) bool {
	return last != nil && (last.Group == "server" || last.Group == "cluster" || last.Group == "mirror")
}

// configures reports whether a command, which may be nil, is an operator's although its group is not.
func configures(cmd *command.Command) bool {
	if cmd == nil || cmd.Parent() == nil {
		return false
	}
	return cmd.Is(command.Admin) || cmd.Parent().Name == "FUNCTION" || cmd.Parent().Name == "PREFIX"
}
