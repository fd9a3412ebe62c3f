package slots

import (
	"fmt"
	"net/netip"
	"strings"
)

// Lines answers CLUSTER NODES.
func (v *View) Lines() string {
	var b strings.Builder
	for i := range v.Nodes {
		b.WriteString(v.line(i))
		b.WriteByte('\n')
	}
	return b.String()
}

// line is a node in CLUSTER NODES.
func (v *View) line(i int) string {
	n := &v.Nodes[i]
	flags, master, link := "master", "-", "connected"
	if n.Master >= 0 {
		flags, master = "slave", v.Nodes[n.Master].ID
	}
	if i == v.Me {
		flags = "myself," + flags
	}
	if !n.Up {
		flags, link = flags+",fail", "disconnected"
		// Redisson takes a failed master that still has slots for the start of a promotion, and moves all of them.
		if n.Slots > 0 {
			flags += "?"
		}
	}
	return fmt.Sprintf("%s %s:%d@%d%s %s %s 0 0 %d %s%s", n.ID, n.Host, n.Port, n.BusPort, n.name(), flags, master, n.Epoch, link, v.owned(i))
}

// name is what stands behind the address where that is a host's name.
func (n *Node) name() string {
	if _, err := netip.ParseAddr(n.Host); err != nil {
		return "," + n.Host
	}
	return ""
}

// owned returns the ranges of a master.
func (v *View) owned(master int) string {
	var b strings.Builder
	for _, r := range v.Ranges {
		if r.Master == master {
			fmt.Fprintf(&b, " %d-%d", r.First, r.Last)
		}
	}
	return b.String()
}

// Fact is a line of CLUSTER INFO.
type Fact struct {
	Name  string
	Value any
}

// Facts are the lines of CLUSTER INFO.
func (v *View) Facts() []Fact {
	all, ok, size := v.Slots, v.Led, 0
	for i := range v.Members {
		if v.Nodes[i].Slots > 0 {
			size++
		}
	}
	state, mine := "ok", uint64(0)
	failed := min(v.Failed, all-ok)
	if failed > 0 || all == 0 {
		state = "fail"
	}
	if v.Me >= 0 {
		mine = v.Nodes[v.Me].Epoch
	}
	return []Fact{
		{"cluster_state", state}, {"cluster_slots_assigned", all}, {"cluster_slots_ok", ok},
		{"cluster_slots_pfail", all - ok - failed}, {"cluster_slots_fail", failed}, {"cluster_known_nodes", v.Members},
		{"cluster_size", size}, {"cluster_current_epoch", v.Epoch}, {"cluster_my_epoch", mine},
	}
}
