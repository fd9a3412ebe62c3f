package chaos

import "testing"

// moveSetup is the cluster in which keys are colocated.
type moveSetup struct {
	nodes    int  // three start unsplit and split after the move, and four have 16 partitions
	withJobs bool // the job ledger's workload runs too; otherwise the logs are so short that replicas resync
}

var (
	unsplit, unsplitJobs         = moveSetup{3, false}, moveSetup{3, true}
	partitioned, partitionedJobs = moveSetup{4, false}, moveSetup{4, true}
)

// moveScenarios begins with the four that run for every commit.
var moveScenarios = []splitScenario{
	{name: "hang around an abort", move: partitioned, kind: processHang, phases: "step", abortsFirst: true},
	{name: "crash in memory with jobs", move: partitionedJobs, kind: processCrash, phases: "step", always: []point{{"leader", "step adopt", 1}}},
	{name: "unsplit power cut with always", move: unsplit, appendfsync: "always", kind: powerLoss, phases: "step"},
	{name: "power cut with everysec", move: partitioned, appendfsync: "everysec", kind: powerLoss, phases: "step syncCopies",
		always: []point{{"all", "step adopt", 1}}},
	{name: "crash around an abort", move: partitioned, kind: processCrash, phases: "step", abortsFirst: true},
	{name: "unsplit crash in memory with jobs", move: unsplitJobs, kind: processCrash, phases: "step"},
	{name: "power cut with always and jobs", move: partitionedJobs, appendfsync: "always", kind: powerLoss, phases: "step syncCopies"},
	{name: "unsplit hang", move: unsplit, kind: processHang, phases: "step"},
	{name: "crash with everysec", move: partitioned, appendfsync: "everysec", kind: processCrash, phases: "step syncCopies"},
	{name: "network cut", move: partitioned, kind: networkCut, phases: "step"},
	{name: "delayed messages", move: partitioned, kind: messageDelay, phases: "step"},
	{name: "save", move: partitioned, kind: saveAndStop, phases: "step"},
}

// TestMoveSurvivesFaults is TestSplitSurvivesFaults for a move of keys to the last partition.
func TestMoveSurvivesFaults(t *testing.T) { playScenarios(t, moveScenarios) }
