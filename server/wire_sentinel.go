package server

import (
	"cmp"

	"github.com/cachedserver/cached/server/internal/sentinel"
	"github.com/cachedserver/cached/server/network"
)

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
	if s.viaSentinel.toldRole() {
		if s.viaSentinel.phase == s.srv.sentinelRole() {
			return
		}
		how, last = sentinel.CloseAfterReply, nil // its periodic INFO does not make it an operator's connection
	}
	if how == sentinel.CloseOutdated || administers(last) || s.caller.Routed() {
		return
	}
	if s.conn.Linger(); s.wait.call.Load() == nil {
		s.conn.CloseAfterFlush()
		return
	}
	s.set(closing)
	s.cancelBlocking(s.conn)
}
