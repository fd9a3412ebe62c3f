package control

import (
	"time"

	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

const (
	// memoryQuiet is how long the memory of all members must be unchanged before placement follows it.
	// Operators change maxmemory on one node after another, and the steps should move no replicas.
	memoryQuiet = time.Minute
	// firstMemoryQuiet replaces memoryQuiet after an upgrade. It gives all members time to report.
	firstMemoryQuiet = 5 * time.Second
	// maxMemoryDelay limits the wait if the memory keeps changing.
	maxMemoryDelay = 10 * time.Minute
)

// memoryReports decides when the memory that members report is written to the metadata.
type memoryReports struct {
	latest       map[meta.NodeID]memoryReport
	changedAt    time.Time // when a report last differed from the previous one
	pendingSince time.Time // zero while the metadata matches the reports
}

type memoryReport struct {
	incarnation uint64
	bytes       int64
}

func (m *memoryReports) add(from meta.NodeID, r *wire.Report, now time.Time) {
	next := memoryReport{r.Incarnation, r.Memory}
	if r.Memory <= 0 || m.latest[from] == next {
		return
	}
	if m.latest == nil {
		m.latest = map[meta.NodeID]memoryReport{}
	}
	m.latest[from], m.changedAt = next, now
}

// due returns the steps that update the metadata. It returns the changes of all members together.
func (m *memoryReports) due(s *meta.State, now time.Time) (steps []placement.Step) {
	quiet := memoryQuiet
	for _, id := range s.NodeIDs() {
		n, r := s.Nodes[id], m.latest[id]
		if r.incarnation != n.Incarnation || r.bytes == n.Memory {
			continue
		}
		if n.Memory == 0 {
			quiet = firstMemoryQuiet
		}
		steps = append(steps, placement.Step{Action: placement.Commit, Partition: -1, Why: "the node reported a new memory size",
			Command: meta.Command{Kind: meta.SetMemory, ID: id, Generation: n.Incarnation, Memory: r.bytes}})
	}
	if len(steps) == 0 {
		m.pendingSince = time.Time{}
		return nil
	}
	if m.pendingSince.IsZero() {
		m.pendingSince = now
	}
	if now.Sub(m.changedAt) < quiet && now.Sub(m.pendingSince) < maxMemoryDelay {
		return nil
	}
	return steps
}

func (c *Controller) memorySteps(s *meta.State) []placement.Step {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.memory.due(s, time.Now())
}
