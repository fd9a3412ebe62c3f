package server

import (
	"cmp"
	"errors"

	"github.com/cachedserver/cached/server/internal/sentinel"
	"github.com/cachedserver/cached/server/network"
)

var errRedirected = errors.New("server: client closed so that it asks Sentinel for another node")

func (srv *Server) openSentinel() {
	o := sentinel.Options{
		Config: srv.config, Logger: srv.logger, Node: sentinelNode{srv}, Charge: srv.charge, RunID: srv.runID, RedisVersion: redisVersion,
	}
	srv.mode.configureSentinel(&o)
	srv.sentinel = sentinel.New(o)
}

func (standaloneMode) configureSentinel(*sentinel.Options) {}

func (m clusterMode) configureSentinel(o *sentinel.Options) { o.Member = &m.srv.member }

// AddrSentinel is like Addr, for the Sentinel port.
func (srv *Server) AddrSentinel() string { return first(srv.ports.Addrs().Sentinel) }

// sentinelNode implements sentinel.Node.
type sentinelNode struct{ srv *Server }

func (n sentinelNode) Refusal(c *network.Conn) []byte { return n.srv.protectedModeRefusal(c) }
func (n sentinelNode) Ready() error                   { return n.srv.Ready() }
func (n sentinelNode) Leaving() bool                  { return n.srv.shutdown.Leaving() }
func (n sentinelNode) CutOff() bool                   { return n.srv.outages.CutOff() }

func (n sentinelNode) Ports() (data, sentinel int) {
	return portOf(cmp.Or(n.srv.Addr(), n.srv.AddrTLS())), portOf(n.srv.AddrSentinel())
}

func (n sentinelNode) CloseClients(how sentinel.Closing) {
	for _, s := range n.srv.sessions() {
		s.conn.Post(func(*network.Conn) { s.closeForSentinel(how) })
	}
}

// closeForSentinel judges a connection by its last command. Operators must still be able to inspect
// and recover a node that is cut off.
func (s *session) closeForSentinel(how sentinel.Closing) {
	group := "connection"
	if last := s.last.Load(); last != nil {
		group = last.Group
	}
	switch p := s.pending.Load(); {
	case group == "server" || group == "cluster" || group == "mirror":
	case how == sentinel.CloseActive && group == "connection":
	case how == sentinel.CloseAfterReply && s.onClusterPort:
	case how != sentinel.CloseAfterReply || p != nil && p.blocks():
		s.conn.Kill(errRedirected)
	case p != nil:
		s.set(closing)
	default:
		s.conn.CloseAfterFlush()
	}
}
