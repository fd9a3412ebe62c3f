package server

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/internal/clustersetup"
)

// Before a node leaves, clients that asked for it (CLIENT MAINT_NOTIFICATIONS) are sent the push
//
//	MOVING, number, seconds, address of another node or null
//
// They connect there, and close the old connection when its calls are answered. Any node serves every key
// at its base port, so any will do. Clients of the cluster port are sent to other nodes by MOVED, and
// waited for in the same way: a write that is on its way when the connection closes has an unknown outcome.
//
// A node cannot tell whether a client came through a load balancer, and so whether the client can reach
// other nodes. It therefore sends null unless the client is on the same machine or moving-address is set.
// After null, go-redis waits for half of the seconds and reconnects to the address it was configured with.
//
// The node waits for who still sends, not for idle connections: a pool may keep such for hours. Price: a node leaves
// up to five seconds later.

const (
	// moveWithin is how long the node waits for those that were told and go on sending.
	moveWithin = 5 * time.Second
	// moveStep is how often it looks; who has sent nothing within a step is not waited for.
	moveStep = 100 * time.Millisecond
)

// clientMaintNotifications answers OK also where nothing ever moves, for many clients ask each server.
func (s *session) clientMaintNotifications(c *engine.Call) {
	on := argv.Is(c.Args[2], "ON")
	if !on && !argv.Is(c.Args[2], "OFF") || len(c.Args) == 4 || len(c.Args) == 5 && !argv.Is(c.Args[3], "MOVING-ENDPOINT-TYPE") {
		c.Out.Error(protocol.ErrSyntax)
		return
	}
	byIP, byName := true, true // which addresses it may be sent
	external := false
	if len(c.Args) == 5 {
		external = argv.Is(c.Args[4], "EXTERNAL-IP") || argv.Is(c.Args[4], "EXTERNAL-FQDN")
		switch kind := c.Args[4]; {
		case argv.Is(kind, "INTERNAL-IP"), argv.Is(kind, "EXTERNAL-IP"):
			byName = false
		case argv.Is(kind, "INTERNAL-FQDN"), argv.Is(kind, "EXTERNAL-FQDN"):
			byIP = false
		case argv.Is(kind, "NONE"):
			byIP, byName = false, false
		default:
			c.Out.Error(protocol.ErrSyntax)
			return
		}
	}
	s.switchTo(movesOn, on)
	s.switchTo(movesByIP, on && byIP)
	s.switchTo(movesByName, on && byName)
	s.switchTo(movesExternal, on && external)
	c.Out.OK()
	if on && s.srv.shutdown.leaving.Load() {
		s.tellMoving(s.srv.otherNodes())
	}
}

// moveClients tells clients to move, and returns when they have or ctx ends.
func (srv *Server) moveClients(ctx context.Context) {
	others := srv.otherNodes()
	if len(others) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, moveWithin)
	defer cancel()
	told := map[*session]bool{}
	for looked := time.Now().UnixMilli(); ; {
		active := false
		for _, s := range srv.sessions() {
			switch {
			case told[s]:
				active = active || s.conn.LastActive() >= looked
			case s.onClusterPort || s.tellMoving(others): // the first are told by MOVED
				told[s], active = true, true
			}
		}
		if !active {
			return
		}
		looked = time.Now().UnixMilli()
		select {
		case <-ctx.Done():
			return
		case <-time.After(moveStep):
		}
	}
}

// otherNodes are those that clients may be sent to.
func (srv *Server) otherNodes() (others []cluster.NodeInfo) {
	if srv.Node() == nil {
		return nil
	}
	topo := srv.Node().Topology()
	for _, n := range topo.Nodes {
		if n.ID != topo.Self && n.Alive && n.State == "alive" && n.Port != 0 && n.Host != "" {
			others = append(others, n)
		}
	}
	return others
}

// tellMoving tells a client to move. False: it did not ask for it. Any goroutine may call it.
func (s *session) tellMoving(others []cluster.NodeInfo) bool {
	if !s.is(movesOn) || s.onClusterPort || s.Proto() < 3 || len(others) == 0 {
		return false
	}
	var w protocol.Writer
	w.SetProto(3)
	w.Push(4)
	w.BulkString("MOVING")
	w.Int(time.Now().UnixMilli())
	w.Int(int64(moveWithin / time.Second))
	if addr := s.moveTo(&others[s.conn.ID()%uint64(len(others))]); addr != "" {
		w.BulkString(addr)
	} else {
		w.Null()
	}
	b, _ := w.Bytes()
	s.Push(b)
	return true
}

// moveTo returns a node's address in the form that the client asked for. It returns "" if there
// is no such address, or if the client may be unable to reach it.
func (s *session) moveTo(n *cluster.NodeInfo) string {
	kind := movesByName
	if net.ParseIP(n.Host) != nil {
		kind = movesByIP
	}
	topo := s.srv.Node().Topology()
	self, known := topo.Node(topo.Self)
	if !s.is(kind) || !known || portOf(s.conn.LocalAddr()) != self.Port {
		return ""
	}
	addr := net.JoinHostPort(n.Host, strconv.Itoa(n.Port))
	if !surelyReaches(s.conn.RemoteAddr(), addr, s.is(movesExternal)) && !s.srv.config.Bool("moving-address") {
		return ""
	}
	return addr
}

// surelyReaches reports whether a client at peer is known to reach the node at addr. A private
// address proves nothing, because a load balancer or a NAT gateway has one too.
func surelyReaches(peer, addr string, external bool) bool {
	return !external && onLoopback(peer) && onLoopback(addr)
}

// onLoopback reports whether host:port is a loopback address.
func onLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return clustersetup.IsLoopback(host)
}
