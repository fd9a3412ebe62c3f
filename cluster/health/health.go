// Package health decides whether a running node is too slow or too broken to lead.
//
// Each node has a Monitor. The node feeds it with the delays that it causes, and with the reports that
// it exchanges with a few peers. All delays have one unit, the time lost within the last Window:
//
//	delay = max(process stalls, disk waits, late replies as the peers see them) + lost leaderships
//
// A node has a symptom if that delay is high, or if its disk fails or hangs. It is demoted if it also
// is a clear outlier, which means that most of its peers do much better. A node judges itself, so the
// decision needs neither a disk nor a metadata leader, either of which may be the problem.
//
// The package reads no clock and sends nothing. The Health section of ../DESIGN.md describes how the
// cluster uses the result.
package health

import "time"

// Cause names a node's main symptom. The values appear in JSON output.
type Cause string

// The causes.
const (
	None           Cause = ""
	DiskError      Cause = "disk-error"
	DiskHung       Cause = "disk-hung"
	DiskSlow       Cause = "disk-slow"
	Stalls         Cause = "stalls"
	Network        Cause = "network"
	LostLeadership Cause = "lost-leadership"
)

// DiskFailed reports whether the node cannot write to its disk at all.
func (c Cause) DiskFailed() bool { return c == DiskError || c == DiskHung }

const (
	// Window is how long a delay counts.
	Window = 12 * time.Second

	// minDelay is the shortest delay that counts. Healthy machines have shorter ones all the time.
	minDelay = 50 * time.Millisecond
	// maxDelay limits what one incident counts, so that a single pause of any length is no symptom.
	maxDelay = time.Second
	// lostLeadershipDelay is what it counts when other nodes replace this node's leaders by election.
	lostLeadershipDelay = 250 * time.Millisecond
	// delayLimit is the delay per Window that is a symptom, if the incidents span minSpan.
	delayLimit = 1500 * time.Millisecond
	minSpan    = 2 * time.Second
	// demotionLimit is the delay per Window at which an outlier is demoted. Two freezes that cost leaderships
	// exceed it. It doubles for a node that is expected to be slower than its peers.
	demotionLimit = 2400 * time.Millisecond
	// outlierRatio is how many times a peer's delay a node must have to be worse than that peer.
	outlierRatio = 3

	// freshFor is how long a peer's report is used for comparisons.
	freshFor = 3 * time.Second

	// A demoted node must be free of symptoms for minProbation. That time doubles with each relapse,
	// up to maxProbation, and is reset after the node has been healthy for maxProbation.
	minProbation = 10 * time.Second
	maxProbation = 10 * time.Minute
)

// Disk is the present state of a node's disk.
type Disk struct {
	Fault     Cause // DiskError, DiskHung or None
	Suspect   bool  // a write has failed or is overdue; it is set before Fault
	HoldsData bool  // the partitions are stored on it, and not only the metadata
}

// State is a node's assessment of itself.
type State struct {
	Cause       Cause
	Delay       time.Duration // within the last Window
	DiskSuspect bool
	Demoted     bool
	Probation   time.Duration // the time without symptoms that a demoted node still needs
}

// Normal reports whether other nodes have no reason to treat the node specially.
func (s State) Normal() bool { return s.Cause == None && !s.DiskSuspect && !s.Demoted }

// DelayShare returns the fraction of the time that the node has lost to delays.
func (s State) DelayShare() float64 { return min(1, float64(s.Delay)/float64(Window)) }

// Report is what one node sends to another.
type Report struct {
	State
	Incarnation uint64
	// View is set if the sender probes the receiver. It is the delay of the receiver's replies.
	View *Score
}
