package clients

import (
	"context"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
)

// Before a node leaves, it sends this push message to the clients that enabled CLIENT MAINT_NOTIFICATIONS:
//
//	MOVING, sequence number, seconds, address of another node or null
//
// The client connects to that address, and closes the old connection once its calls have been answered.
// Any node will do, because every node serves every key on its client port. Clients of the cluster port
// are redirected by MOVED instead. The node waits for them too, because a write that is in flight when the
// connection closes has an unknown outcome.
//
// A node cannot tell whether a client came through a load balancer, and so whether the client can reach
// other nodes. It therefore sends null unless the client is on the same machine or moving-address is set.
// After null, go-redis waits for half of the seconds and reconnects to the address it was configured with.
//
// The node waits only for clients that still send commands, because a pool may keep idle connections for
// hours. Waiting delays the shutdown by up to five seconds.

const (
	// moveTimeout is how long the node waits for notified clients that continue to send commands.
	moveTimeout = 5 * time.Second
	// moveInterval is the time between checks. A client that is idle for one interval is not waited for.
	moveInterval = 100 * time.Millisecond
)

// clientMaintNotifications also succeeds on a standalone node, because many clients send it to every server.
func (h Handler) clientMaintNotifications(c *engine.Call) {
	on := argv.Is(c.Args[2], "ON")
	if !on && !argv.Is(c.Args[2], "OFF") || len(c.Args) == 4 || len(c.Args) == 5 && !argv.Is(c.Args[3], "MOVING-ENDPOINT-TYPE") {
		c.Out.Error(protocol.ErrSyntax)
		return
	}
	byIP, byName := true, true // the kinds of address that the client accepts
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
	settings := h.Conn.Settings()
	settings.set(movesOn, on)
	settings.set(movesByIP, on && byIP)
	settings.set(movesByName, on && byName)
	settings.set(movesExternal, on && external)
	c.Out.OK()
	if on && h.o.Shutdown.Leaving() {
		d := h.Conn.Describe()
		h.notifyMoving(h.Conn, &d, h.otherNodes())
	}
}

// Move asks clients to move to other nodes. It returns when they have done so, or when ctx is done.
func (r *Registry) Move(ctx context.Context) {
	others := r.otherNodes()
	if len(others) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	notified := map[Client]bool{}
	for checked := r.o.Now().UnixMilli(); ; {
		active := false
		for _, c := range r.o.Directory.All() {
			switch d := c.Describe(); {
			case notified[c]:
				active = active || d.LastActive >= checked
			case d.OnClusterPort || r.notifyMoving(c, &d, others): // MOVED notifies clients of the cluster port
				notified[c], active = true, true
			}
		}
		if !active {
			return
		}
		checked = r.o.Now().UnixMilli()
		select {
		case <-ctx.Done():
			return
		case <-time.After(moveInterval):
		}
	}
}

// otherNodes returns the nodes that clients may move to.
func (r *Registry) otherNodes() (others []cluster.NodeInfo) {
	if r.o.Member.Node() == nil {
		return nil
	}
	topo := r.o.Member.Node().Topology()
	for _, n := range topo.Nodes {
		if n.ID != topo.Self && n.Alive && n.State == "alive" && n.Port != 0 && n.Host != "" {
			others = append(others, n)
		}
	}
	return others
}

// notifyMoving sends MOVING if the client has enabled it, and reports whether it did.
func (r *Registry) notifyMoving(c Client, d *Description, others []cluster.NodeInfo) bool {
	if !c.Settings().has(movesOn) || d.OnClusterPort || d.Proto < 3 || len(others) == 0 {
		return false
	}
	addr := r.moveTo(c.Settings(), d, &others[d.ID%uint64(len(others))])
	if addr == "" && (r.o.Config.Int("sentinel-port") != 0 || !acceptsNull(c.Settings(), d.LibName)) {
		return false // a Sentinel client has no address to return to
	}
	var w protocol.Writer
	w.SetProto(3)
	w.Push(4)
	w.BulkString("MOVING")
	w.Int(time.Now().UnixMilli())
	w.Int(int64(moveTimeout / time.Second))
	if addr != "" {
		w.BulkString(addr)
	} else {
		w.Null()
	}
	b, _ := w.Bytes()
	c.Push(b)
	return true
}

// acceptsNull reports whether a client survives MOVING without an address. node-redis asserts that it
// has asked for none, and the failed assertion ends the application.
func acceptsNull(s *Settings, library string) bool {
	return !s.has(movesByIP) && !s.has(movesByName) || !strings.HasPrefix(library, "node-redis")
}

// moveTo returns a node's address in the form that the client asked for. It returns "" if there
// is no such address, or if the client may be unable to reach it.
func (r *Registry) moveTo(s *Settings, d *Description, n *cluster.NodeInfo) string {
	kind := movesByName
	if net.ParseIP(n.Host) != nil {
		kind = movesByIP
	}
	topo := r.o.Member.Node().Topology()
	self, known := topo.Node(topo.Self)
	if !s.has(kind) || !known {
		return ""
	}
	port := 0
	switch local := portOf(d.LocalAddr); {
	case local == self.TLSPort && local != 0:
		port = n.TLSPort
	case local == self.Port && n.Port != n.TLSPort:
		port = n.Port
	}
	if port == 0 {
		return ""
	}
	addr := net.JoinHostPort(n.Host, strconv.Itoa(port))
	if !surelyReaches(d.RemoteAddr, addr, s.has(movesExternal)) && !r.o.Config.Bool("moving-address") {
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
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

func portOf(addr string) int {
	_, port, _ := net.SplitHostPort(addr)
	n, _ := strconv.Atoi(port)
	return n
}
