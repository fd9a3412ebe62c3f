package status

import (
	"net"
	"strconv"

	"github.com/cachedserver/cached/cluster/meta"
)

// Misannounced describes a running node that does not respond at its announced address.
type Misannounced struct {
	Incarnation uint64 `json:"incarnation"`
	Announced   string `json:"announced"` // bus address
	Seen        string `json:"seen"`      // host of its connections
}

// judgeAddresses reports the nodes whose announced address has failed another node's probes.
func (g *View) judgeAddresses() {
	ids := g.state.NodeIDs()
	for _, id := range ids {
		m := g.state.Nodes[id]
		for _, witness := range ids {
			if f, failed := g.accounts[witness].Misannounced[id]; failed && f.Incarnation == m.Incarnation && m.State != meta.Removed {
				g.problem(false, "restart node "+id+" with the advertise setting set to an address at which nodes and clients can reach it. "+restartCaution,
					"node %s announces the address %s, but node %s cannot reach it there and sees it at %s. Cluster and Sentinel clients are sent to the announced host",
					id, net.JoinHostPort(m.Host, strconv.Itoa(m.BusPort)), witness, f.Seen)
				break
			}
		}
	}
	// A single node has no witness, and cannot tell a wrong address from a forwarded one.
	if ip := g.in.ForeignAddress; len(ids) == 1 && ip.IsValid() {
		g.note("node %s announces %s, which is not an address of its machine. Unless that address is forwarded to the node, correct the advertise setting and restart the node. "+restartCaution, g.in.Asked, ip)
	}
}
