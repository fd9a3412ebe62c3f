package server

import (
	"cmp"
	"errors"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/sentinel"
	"github.com/cachedserver/cached/server/network"
)

var errRedirected = errors.New("disconnected the client so that it asks Sentinel for the current master")

func (srv *Server) openSentinel() {
	o := sentinel.Options{
		Config: srv.config, Logger: srv.logger, Node: sentinelNode{srv}, Charge: srv.charge, RunID: srv.runID, RedisVersion: redisVersion,
	}
	srv.mode.configureSentinel(&o)
	srv.sentinel = sentinel.New(o)
}

// AddrSentinel is like Addr, for the Sentinel port.
func (srv *Server) AddrSentinel() string { return first(srv.ports.Addrs().Sentinel) }

// sentinelNode implements sentinel.Node.
type sentinelNode struct{ srv *Server }

func (n sentinelNode) Refusal(c *network.Conn) []byte { return n.srv.protectedModeRefusal(c) }
func (n sentinelNode) Ready() error                   { return n.srv.Ready() }
func (n sentinelNode) Leaving() bool                  { return n.srv.shutdown.Leaving() }
func (n sentinelNode) CutOff() bool                   { return n.srv.outages.CutOff() }

func (n sentinelNode) Ports(encrypted bool) (data, sentinel int) {
	addr := cmp.Or(n.srv.Addr(), n.srv.AddrTLS())
	if encrypted {
		addr = cmp.Or(n.srv.AddrTLS(), addr)
	}
	return portOf(addr), portOf(n.srv.AddrSentinel())
}

func (n sentinelNode) CloseClients(how sentinel.Closing) {
	for _, s := range n.srv.sessions() {
		s.conn.Post(func(*network.Conn) { s.closeForSentinel(how) })
	}
}

// closeForSentinel closes the connection if how selects it.
func (s *session) closeForSentinel(how sentinel.Closing) {
	last := s.last.Load()
	if s.viaSentinel.toldRole() && (how == sentinel.CloseOutdated || how == sentinel.CloseAfterReply) {
		if s.viaSentinel.phase == s.srv.sentinelRole() {
			return
		}
		how, last = sentinel.CloseAfterReply, nil // its periodic INFO does not make it an operator's connection
	}
	switch p := s.pending.Load(); {
	case how == sentinel.CloseOutdated, administers(last):
	case how == sentinel.CloseActive && (last == nil || last.Group == "connection"):
	case how == sentinel.CloseAfterReply && s.onClusterPort:
	case how != sentinel.CloseAfterReply || p != nil && p.blocks():
		s.conn.Kill(errRedirected)
	case p != nil:
		s.set(closing)
	default:
		s.conn.CloseAfterFlush()
	}
}

// closeIfIsolated closes the connection instead of sending the error reply that starts at mark, if the
// node cannot reach the majority. Commands fail before the node counts as cut off, and some clients,
// such as Celery's worker, exit on CLUSTERDOWN but survive a connection error.
func (s *session) closeIfIsolated(mark int) {
	out := s.conn.Out()
	if reply, _ := out.Since(mark); len(reply) == 0 || reply[0] != '-' || s.remote != nil || administers(s.last.Load()) {
		return
	}
	if node := s.srv.Node(); node != nil && !node.ReachesMajority() {
		out.Truncate(mark)
		s.conn.CloseAfterFlush()
	}
}

// administers reports whether a connection's last command, which may be nil, marks it as an operator's.
// Such connections stay open, so that a node that is cut off can be inspected and recovered.
func administers(last *command.Command) bool {
	return last != nil && (last.Group == "server" || last.Group == "cluster" || last.Group == "mirror")
}
