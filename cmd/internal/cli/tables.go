package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cmd/internal/progress"
	"github.com/cachedserver/cached/internal/bytesize"
	"github.com/cachedserver/cached/server/activity"
)

// style is how what is written will be read.
type style struct {
	terminal bool
	width    int
}

// paint colours a word for people.
func (s style) paint(code int, word string) string {
	if !s.terminal {
		return word
	}
	return fmt.Sprintf("\x1b[%dm%s\x1b[0m", code, word)
}

const (
	red    = 31
	green  = 32
	yellow = 33
)

func (s style) state(state string) string {
	return s.paint(map[string]int{"ok": green, "degraded": yellow, "down": red}[state], state)
}

func (s style) mark(down bool) string {
	if down {
		return s.paint(red, "unavailable:")
	}
	return s.paint(yellow, "problem:")
}

// bar is a progress bar on a terminal, a percentage elsewhere.
func (s style) bar(done, all int64) string {
	share := 0.0
	if all > 0 {
		share = min(float64(done)/float64(all), 1)
	}
	percent := fmt.Sprintf("%3.0f %%", 100*share)
	if !s.terminal {
		return percent
	}
	return progress.Bar(share, 24) + " " + percent
}

func table(w io.Writer) *tabwriter.Writer { return tabwriter.NewWriter(w, 0, 0, 2, ' ', 0) }

func nodeTable(w io.Writer, nodes []cluster.NodeStatus) {
	t := table(w)
	fmt.Fprintln(t, "NODE\tSTATE\tREADY\tADDRESS\tZONE\tRELEASE\tMETA\tLEADS\tCOPIES\tMEMORY")
	for i := range nodes {
		n := &nodes[i]
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%d\t%s\t%s\n", n.ID, n.State, ready(n), address(n), orDash(n.Zone),
			n.Release, n.Meta, n.Leads, copies(n), memory(n))
	}
	t.Flush()
}

func wideNodeTable(w io.Writer, nodes []cluster.NodeStatus) {
	t := table(w)
	fmt.Fprintln(t, "NODE\tSTATE\tREADY\tADDRESS\tCLUSTER\tBUS\tHTTP\tZONE\tRELEASE\tPROTOCOL\tMETA\tLEADS\tCOPIES\tMEMORY\tKEYS\tLOG\tDISK\tUP")
	for i := range nodes {
		n := &nodes[i]
		disk := "no"
		if n.Durable {
			disk = "yes"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%d\t%d\t%d\t%s\t%s\t%d\t%s\t%d\t%s\t%s\t%d\t%s\t%s\t%s\n", n.ID, n.State, ready(n), address(n),
			n.ClusterPort, n.BusPort, n.HTTPPort, orDash(n.Zone), n.Release, n.Protocol, n.Meta, n.Leads, copies(n), memory(n), n.Keys,
			size(n.LogBytes)+" of "+size(n.LogBound), disk, time.Duration(n.Uptime)*time.Second)
	}
	t.Flush()
}

func ready(n *cluster.NodeStatus) string {
	switch {
	case !n.Answers:
		return "no answer"
	case n.Ready:
		return "yes"
	}
	return "no: " + n.Why
}

// copies are those carried, and how many there shall be if that is another number.
func copies(n *cluster.NodeStatus) string {
	if n.Replicas == n.Wanted && n.Filling == 0 {
		return fmt.Sprint(n.Replicas)
	}
	return fmt.Sprintf("%d of %d", n.Replicas-n.Filling, n.Wanted)
}

func memory(n *cluster.NodeStatus) string {
	switch {
	case !n.Answers:
		return "-"
	case n.MemoryMax == 0:
		return size(n.MemoryUsed)
	}
	return fmt.Sprintf("%s of %s (%.0f %%)", size(n.MemoryUsed), size(n.MemoryMax), 100*float64(n.MemoryUsed)/float64(n.MemoryMax))
}

// movesShown keeps the rest of the page in sight.
const movesShown = 16

func moveTable(w io.Writer, s *cluster.Status, look style) {
	moves := slices.DeleteFunc(slices.Clone(s.Moves), func(m cluster.Move) bool {
		return m.Leader == "" || slices.ContainsFunc(s.Nodes, func(n cluster.NodeStatus) bool { return n.ID == m.To && !n.Answers })
	})
	if blocked := len(s.Moves) - len(moves); blocked > 0 {
		fmt.Fprintf(w, "\n%d replicas cannot be resynced, because their partition has no leader or their node is unreachable\n", blocked)
	}
	if len(moves) == 0 {
		return
	}
	fmt.Fprintf(w, "\n%d replicas are being moved or resynced:\n", len(moves))
	t := table(w)
	for i, m := range moves {
		if i == movesShown {
			fmt.Fprintf(t, "  and %d more\n", len(moves)-i)
			break
		}
		from := ""
		if m.From != "" {
			from = "replacing " + m.From
		}
		step := m.Step
		switch m.Step {
		case "filling":
			step = fmt.Sprintf("%s of %s copied", look.bar(m.Sent, m.About), size(m.About))
		case "catching up":
			step = fmt.Sprintf("catching up, %d log entries behind the leader", m.Lag)
		case "getting its vote":
			step = "caught up, becoming a voter"
		}
		fmt.Fprintf(t, "  partition %d\tto %s\t%s\t%s\n", m.Partition, m.To, from, step)
	}
	t.Flush()
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.Wanted > n.Replicas-n.Filling {
			fmt.Fprintf(w, "  %s has %s of its replicas\n", n.ID, look.bar(int64(n.Replicas-n.Filling), int64(n.Wanted)))
		}
	}
}

func partitionTable(w io.Writer, list []cluster.PartitionStatus) {
	t := table(w)
	fmt.Fprintln(t, "PARTITION\tSLOTS\tLEADER\tTERM\tEPOCH\tKEYS\tSIZE\tCOPIES (lag in entries)\tEVICTED\tKIND")
	for _, p := range list {
		var all []string
		for _, r := range p.Replicas {
			all = append(all, replica(r))
		}
		leader := p.Leader
		if leader == "" {
			leader = "NONE"
		}
		fmt.Fprintf(t, "%d\t%d-%d\t%s\t%d\t%d\t%d\t%s\t%s\t%d\t%s\n", p.ID, p.Slots[0], p.Slots[1], leader, p.Term, p.Epoch, p.Keys, size(p.Bytes), strings.Join(all, ", "), p.Evicted, cmp.Or(p.Kind, "durable"))
	}
	t.Flush()
}

func replica(r cluster.ReplicaStatus) string {
	switch {
	case r.Dead:
		return fmt.Sprintf("%s (%s, dead)", r.Node, r.Role)
	case r.Leads:
		return r.Node + " (leader)"
	case !r.Known:
		return fmt.Sprintf("%s (%s, lag unknown)", r.Node, r.Role)
	case r.Role == "voter":
		return fmt.Sprintf("%s (%d)", r.Node, r.Lag)
	}
	return fmt.Sprintf("%s (%s, %d)", r.Node, r.Role, r.Lag)
}

// orDash returns the cell of a table for any text.
func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return activity.Text(s)
}

// escapeLines escapes the control characters in a message, other than its line breaks.
func escapeLines(message string) string {
	lines := strings.Split(message, "\n")
	for i, line := range lines {
		lines[i] = activity.Text(line)
	}
	return strings.Join(lines, "\n")
}

// size formats bytes for people.
var size = bytesize.Format
