package chaos

import "testing"

// moveSetup is the cluster in which keys move.
type moveSetup struct {
	nodes    int    // three start unsplit and split after the move, and four have 16 partitions
	withJobs bool   // the job ledger's workload runs too; otherwise the logs are so short that replicas resync
	from     string // the rules with which the cluster is created
	change   string // of the move that meets the fault
}

// mostKeys leaves some keys of the workloads behind, so that transactions still span partitions.
const mostKeys = "* !a0 !n0 !l0 !s0 !list:1 !bag:0 !busy:bz"

var (
	unsplit, unsplitJobs         = moveSetup{3, false, "", mostKeys}, moveSetup{3, true, "", mostKeys}
	partitioned, partitionedJobs = moveSetup{4, false, "", mostKeys}, moveSetup{4, true, "", mostKeys}
)

// removing returns the setup whose move withdraws all rules.
func (s moveSetup) removing() moveSetup { return moveSetup{s.nodes, s.withJobs, mostKeys, "!*"} }

// swapping returns the setup whose move takes keys in both directions.
func (s moveSetup) swapping() moveSetup {
	return moveSetup{s.nodes, s.withJobs, mostKeys, "!* a0 n0 l0 s0 list:1 bag:0 busy:bz"}
}

// moveScenarios begins with the five that run for every commit.
var moveScenarios = []splitScenario{
	{name: "hang around an aborted swap", move: partitioned.swapping(), kind: processHang, phases: "step", abortsFirst: true},
	{name: "crash in memory with jobs", move: partitionedJobs, kind: processCrash, phases: "step", always: []point{{"leader", "step adopt", 1}}},
	{name: "unsplit power cut with always in a swap", move: unsplit.swapping(), appendfsync: "always", kind: powerLoss, phases: "step"},
	{name: "power cut with everysec", move: partitioned, appendfsync: "everysec", kind: powerLoss, phases: "step syncCopies",
		always: []point{{"all", "step adopt", 1}}},
	{name: "power cut with everysec in a removal", move: partitioned.removing(), appendfsync: "everysec", kind: powerLoss, phases: "step syncCopies",
		always: []point{{"all", "step adopt", 1}}},
	{name: "crash in memory with jobs in a removal", move: partitionedJobs.removing(), kind: processCrash, phases: "step"},
	{name: "crash around an aborted removal", move: partitioned.removing(), kind: processCrash, phases: "step", abortsFirst: true},
	{name: "crash around an abort", move: partitioned, kind: processCrash, phases: "step", abortsFirst: true},
	{name: "unsplit crash in memory with jobs", move: unsplitJobs, kind: processCrash, phases: "step"},
	{name: "power cut with always and jobs", move: partitionedJobs, appendfsync: "always", kind: powerLoss, phases: "step syncCopies"},
	{name: "unsplit hang in a removal", move: unsplit.removing(), kind: processHang, phases: "step"},
	{name: "crash with everysec in a swap", move: partitioned.swapping(), appendfsync: "everysec", kind: processCrash, phases: "step syncCopies"},
	{name: "network cut in a swap", move: partitioned.swapping(), kind: networkCut, phases: "step"},
	{name: "delayed messages in a swap", move: partitioned.swapping(), kind: messageDelay, phases: "step"},
	{name: "save", move: partitioned, kind: saveAndStop, phases: "step"},
}

// TestMoveSurvivesFaults is TestSplitSurvivesFaults for a move of keys to or from the last partition.
func TestMoveSurvivesFaults(t *testing.T) { playScenarios(t, moveScenarios) }
