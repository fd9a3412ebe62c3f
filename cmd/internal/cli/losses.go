package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
)

// losses are what becomes of a cluster's partitions when nodes never come back.
type losses struct {
	Count int             `json:"partitions"`  // in all
	From  []int           `json:"from_copies"` // go on from the most complete copy that is left
	Empty []int           `json:"begin_empty"` // have no copy left
	Keys  int64           `json:"keys"`        // in the copies of From, as far as it is known
	Age   int64           `json:"age_seconds"` // the oldest of these copies has all that was acknowledged so long ago
	Waits map[string]bool `json:"wait_for"`    // silent nodes that may have the only copy

	point     time.Time // the recovery point as a clock time; set by tell
	uncounted bool      // Keys omits copies that are not loaded yet
}

// losses finds out what is lost with nodes, and says it. It is an error if partitions would
// begin empty and that was not allowed.
func (c *change) losses(a *asked, s *cluster.Status, lost []string) (*losses, error) {
	list, err := a.partitions()
	for range 20 { // nodes that have followed a lost leader notice within seconds
		if err != nil || !slices.ContainsFunc(list, func(p cluster.PartitionStatus) bool { return unheard(s, &p, lost) }) {
			break
		}
		time.Sleep(200 * time.Millisecond)
		list, err = a.partitions()
	}
	if err != nil {
		return nil, err
	}
	l := lossesOf(s, list, lost)
	l.tell(c.std.out)
	if len(l.Empty) > 0 && !c.allowEmpty {
		return nil, fmt.Errorf("%w, because some partitions would lose all their keys. To keep the keys, bring one of the failed nodes back with its data directory. To accept the loss, add --allow-empty", errNotConfirmed)
	}
	return l, nil
}

// remaining are a partition's copies that do not go with the lost nodes.
func remaining(s *cluster.Status, p *cluster.PartitionStatus, lost []string) (votes int, there, silent []string) {
	for _, r := range p.Replicas {
		if r.Role != "learner" {
			votes++
		}
		i := slices.IndexFunc(s.Nodes, func(n cluster.NodeStatus) bool { return n.ID == r.Node })
		switch {
		case r.Dead || slices.Contains(lost, r.Node) || r.Role == "learner":
		case i >= 0 && s.Nodes[i].Answers:
			there = append(there, r.Node)
		default:
			silent = append(silent, r.Node)
		}
	}
	return votes, there, silent
}

// keeps reports whether a partition loses nothing with the lost nodes. That requires a majority of its replicas,
// or one of two that every write has reached.
func keeps(s *cluster.Status, p *cluster.PartitionStatus, lost []string) bool {
	votes, there, silent := remaining(s, p, lost)
	left := slices.Concat(there, silent)
	return votes == 0 || len(left) > votes/2 || votes == 2 && slices.ContainsFunc(p.Replicas, func(r cluster.ReplicaStatus) bool {
		return slices.Contains(left, r.Node) && !r.Fenced && (r.Leads || r.Role == "voter" || r.Role == "leaving")
	})
}

// mayHaveCopy returns the remaining members whose disk may hold a copy of a partition that they have not reported.
func mayHaveCopy(s *cluster.Status, p *cluster.PartitionStatus, lost []string) []string {
	nodes := slices.Clone(p.Unread)
	for _, r := range p.Replicas { // also learners, because a voter of two becomes one when its node stops
		if !r.Dead && !slices.ContainsFunc(s.Nodes, func(n cluster.NodeStatus) bool { return n.ID == r.Node && n.Answers }) {
			nodes = append(nodes, r.Node)
		}
	}
	return slices.DeleteFunc(nodes, func(id string) bool { return slices.Contains(lost, id) })
}

// unheard says that a copy is there of which its node has not told yet.
func unheard(s *cluster.Status, p *cluster.PartitionStatus, lost []string) bool {
	_, there, _ := remaining(s, p, lost)
	return p.Copy == nil && len(there) > 0 && !keeps(s, p, lost)
}

func lossesOf(s *cluster.Status, list []cluster.PartitionStatus, lost []string) *losses {
	l := &losses{Count: s.Count, Waits: map[string]bool{}}
	for i := range list {
		p := &list[i]
		_, there, _ := remaining(s, p, lost)
		switch unread := mayHaveCopy(s, p, lost); {
		case keeps(s, p, lost):
		case p.Copy != nil && !slices.Contains(lost, p.Copy.Node):
			l.From = append(l.From, p.ID)
			l.Keys += max(p.Copy.Keys, 0)
			l.uncounted = l.uncounted || p.Copy.Keys < 0
			l.Age = max(l.Age, p.Copy.Age)
		case len(there) > 0:
			l.From = append(l.From, p.ID)
		case len(unread) > 0:
			for _, id := range unread {
				l.Waits[id] = true
			}
		default:
			l.Empty = append(l.Empty, p.ID)
		}
	}
	return l
}

func (l *losses) tell(w io.Writer) {
	l.point = time.Now().Add(-time.Duration(l.Age+1) * time.Second) // Age is rounded
	if len(l.From)+len(l.Empty)+len(l.Waits) == 0 {
		fmt.Fprintf(w, "No keys will be lost: each of the %d partitions keeps enough replicas to continue.\n", l.Count)
		return
	}
	if len(l.From) > 0 {
		keys := fmt.Sprintf("The surviving replicas hold %d keys", l.Keys)
		if l.uncounted {
			keys = "The number of keys is unknown until the replicas are loaded from disk"
		}
		fmt.Fprintf(w, "%d of %d partitions have lost their majority. Each will recover from its most complete surviving replica.\n%s.\n"+
			"Writes made before the recovery point (%s ago) are safe. Later writes may be lost.\n",
			len(l.From), l.Count, keys, time.Duration(l.Age)*time.Second)
	}
	if len(l.Waits) > 0 {
		var names []string
		for id := range l.Waits {
			names = append(names, id)
		}
		slices.Sort(names)
		fmt.Fprintf(w, "The only remaining replicas of some partitions are on %s. To make these partitions available, start each listed node that is not running.\n", strings.Join(names, ", "))
	}
	if len(l.Empty) > 0 {
		fmt.Fprintf(w, "%d of %d partitions have no surviving replica and will restart EMPTY: all their keys will be lost.\n", len(l.Empty), l.Count)
	}
}

// kept waits until the partitions that go on from a copy have a leader, and tells what they have.
func (c *change) kept(a *asked, l *losses) error {
	if len(l.From) == 0 {
		return nil
	}
	for end := time.Now().Add(keptPatience); ; time.Sleep(200 * time.Millisecond) {
		list, err := a.partitions()
		if err != nil {
			return err
		}
		led, keys := 0, int64(0)
		for _, p := range list {
			if slices.Contains(l.From, p.ID) && p.Leader != "" {
				led, keys = led+1, keys+p.Keys
			}
		}
		if led == len(l.From) {
			fmt.Fprintf(c.std.out, "%d partitions recovered from surviving replicas, with %d keys. Writes made after %s may be missing.\n", led, keys, l.point.Format(time.RFC3339))
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("%d of the %d recovering partitions have no leader yet: run cached status to see why", len(l.From)-led, len(l.From))
		}
	}
}

// led gives partitions a moment to choose their leaders: who goes on at once is to be served.
func (c *change) led(a *asked) {
	for end := time.Now().Add(ledPatience); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		list, err := a.partitions()
		if err == nil && !slices.ContainsFunc(list, func(p cluster.PartitionStatus) bool { return p.Leader == "" }) {
			return
		}
	}
}

// ledPatience is longer than it takes while nothing else is wrong, which cached status would tell.
const ledPatience = 10 * time.Second

// keptPatience is longer than other nodes that may have a better copy are waited for.
const keptPatience = 45 * time.Second
