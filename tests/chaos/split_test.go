package chaos

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// splitScenario is a kind of fault and the phases of a split or a move in which it is injected.
type splitScenario struct {
	name        string
	appendfsync string // "" for a memory-only cluster
	kind        faultKind
	phases      string
	after       []splitFault // earlier faults, whose recovery the fault interrupts
	abortsFirst bool
	move        moveSetup // zero for a split
	always      []point   // regression cases, which run in addition to the sample
}

const allPhases = "step syncParent openChild log snapshot settleSplit"

var (
	// amidSnapshots leaves children with logs, of which only some have snapshots.
	amidSnapshots = point{"all", "snapshot rename", 3}
	// atCommit leaves the decision in the metadata logs, before any node has opened a child.
	atCommit = point{"all", "step decision", 1}
)

// splitScenarios begins with the eight that run for every commit.
var splitScenarios = []splitScenario{
	{name: "crash in memory", kind: processCrash, phases: "step"},
	{name: "power cut with always", appendfsync: "always", kind: powerLoss, phases: allPhases},
	{name: "disk error", appendfsync: "always", kind: diskError, phases: "syncParent openChild snapshot settleSplit",
		always: []point{{"coordinator", "settleSplit remove", 1}}},
	{name: "power cut in recovery of an old WAL", appendfsync: "everysec", kind: powerLoss, phases: "recoverChildren", after: []splitFault{{amidSnapshots, powerLoss}}},
	{name: "network cut", kind: networkCut, phases: "step", abortsFirst: true},
	{name: "crash of the survivor", appendfsync: "everysec", kind: processCrash, phases: "finishOnDisk", after: []splitFault{{point{"majority", "step open", 1}, powerLoss}}},
	{name: "power cut in recovery of a saved parent", kind: powerLoss, phases: "recoverChildren", after: []splitFault{{atCommit, saveAndEnableWAL}}},
	{name: "save", kind: saveAndStop, phases: "step"},
	{name: "delayed messages", kind: messageDelay, phases: "step", abortsFirst: true},
	{name: "crash with everysec", appendfsync: "everysec", kind: processCrash, phases: allPhases},
	{name: "full disk", appendfsync: "always", kind: diskFull, phases: "step syncParent openChild settleSplit"},
	{name: "power cut in recovery", appendfsync: "always", kind: powerLoss, phases: "recoverChildren", after: []splitFault{{amidSnapshots, powerLoss}}},
	{name: "crash in recovery", appendfsync: "everysec", kind: processCrash, phases: "recoverChildren", after: []splitFault{{amidSnapshots, processCrash}}},
	{name: "power cut with everysec", appendfsync: "everysec", kind: powerLoss, phases: allPhases},
	{name: "disk error in recovery", appendfsync: "always", kind: diskError, phases: "recoverChildren", after: []splitFault{
		{amidSnapshots, powerLoss}, {point{"follower", "recoverChildren pause", 1}, readError}}},
	{name: "power cut around an abort", appendfsync: "always", kind: powerLoss, phases: "step syncParent", abortsFirst: true},
	{name: "save and enable appendonly", kind: saveAndEnableWAL, phases: "step"},
}

// durability says which acknowledged writes must survive.
type durability int

const (
	keepsNothing   durability = iota
	keepsOldWrites            // which are older than a second, or precede a committed split
	keepsAllWrites
)

func (s splitScenario) promise(faults []splitFault) durability {
	for _, f := range faults {
		losesMemory := s.appendfsync == "" && f.kind == processCrash
		switch {
		case losesMemory && f.victims == "all":
			return keepsNothing
		case len(victimRoles[f.victims]) > 1 && (losesMemory || s.appendfsync == "everysec" && f.kind == powerLoss):
			return keepsOldWrites
		}
	}
	return keepsAllWrites
}

// points runs the scenario without its fault, and returns the points of each phase.
// The same seed reaches them again.
func (s splitScenario) points(t *testing.T, seed uint64) (phases [][]point) {
	events := s.play(t, seed)
	for phase := range strings.FieldsSeq(s.phases) {
		var points []point
		for _, victims := range slices.Sorted(maps.Keys(victimRoles)) {
			counts := events[victimRoles[victims][0]]
			for _, event := range slices.Sorted(maps.Keys(counts)) {
				for p := (point{victims, event, 1}); p.phase() == phase && p.nth <= counts[event]; p.nth++ {
					points = append(points, p)
				}
			}
		}
		if len(points) == 0 {
			t.Fatalf("no node has reached the phase %s: %v", phase, events)
		}
		t.Logf("%s has %d points", phase, len(points))
		phases = append(phases, points)
	}
	return phases
}

// TestSplitSurvivesFaults injects faults at the steps and disk operations of a split. Consecutive seeds use different
// scenarios. SPLIT_POINTS is the number of points per seed, which are drawn from the phases in turn.
func TestSplitSurvivesFaults(t *testing.T) { playScenarios(t, splitScenarios) }

func playScenarios(t *testing.T, scenarios []splitScenario) {
	needSeededRuntime(t)
	first, seeds := played(len(scenarios))
	for seed := uint64(first); seed < uint64(first+seeds); seed++ {
		s := scenarios[(seed-1)%uint64(len(scenarios))]
		t.Run(fmt.Sprint("seed ", seed, " ", s.name), func(t *testing.T) {
			points := interleave(s.points(t, seed), rand.New(rand.NewPCG(seed, 10)))
			for _, p := range slices.Concat(s.always, samplePoints(points)) {
				t.Run(p.String(), func(t *testing.T) { s.play(t, seed, splitFault{p, s.kind}) })
			}
		})
	}
}

// sweepNights is the number of nightly runs that share all points, which would take about two hours of CPU time.
const sweepNights = 14

// samplePoints returns the share of the night SPLIT_NIGHT, or else the first SPLIT_POINTS points.
func samplePoints(points []point) (sample []point) {
	night := number("SPLIT_NIGHT", -1)
	if night < 0 {
		return points[:min(len(points), number("SPLIT_POINTS", 1))]
	}
	for i := night % sweepNights; i < len(points); i += sweepNights {
		sample = append(sample, points[i])
	}
	return sample
}

// interleave shuffles the points so that short phases are not rare among the first ones.
func interleave(phases [][]point, rnd *rand.Rand) (points []point) {
	for len(phases) > 0 {
		for _, i := range rnd.Perm(len(phases)) {
			j := rnd.IntN(len(phases[i]))
			points = append(points, phases[i][j])
			phases[i] = slices.Delete(phases[i], j, j+1)
		}
		phases = slices.DeleteFunc(phases, func(rest []point) bool { return len(rest) == 0 })
	}
	return points
}
