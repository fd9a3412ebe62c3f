package chaos

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// simulation is a test that plays seeds, and tells what came of each.
type simulation struct {
	folder, test string
	seed, count  string // variables: the first seed, and how many
	seeds        int
}

// TestSimulationIsDeterministic plays the simulations where nothing but the seed decides, and some
// seeds once more, each in a process of its own. SEEDS=n (make seeds) plays n short ones and some of the others.
func TestSimulationIsDeterministic(t *testing.T) {
	if os.Getenv("SEEDS") == "" {
		t.Skip("compiles Go's library anew: make seeds runs it")
	}
	first, seeds := number("SEED", 1), number("SEEDS", 200)
	const group = "../../cluster/group"
	// Simulations of one package share a binary.
	programs := map[string]func() (string, error){group: seededBinary(t, group), ".": seededBinary(t, ".")}
	for _, s := range []simulation{
		{group, "TestShortHistories", "GROUP_SEED", "GROUP_SHORT", seeds},
		{group, "TestHistoriesUnderFaultsAreLinearizable", "GROUP_SEED", "GROUP_SEEDS", max(seeds/10, 2)},
		{".", "TestSimulation", "CHAOS_SIM_SEED", "CHAOS_SIM", max(seeds/40, 2)},
		{".", "TestTransactionsInOnePartition", "CHAOS_SIM_SEED", "CHAOS_SIM", max(seeds/20, 10)},
		{".", "TestScriptsInFlightTogether", "CHAOS_SIM_SEED", "CHAOS_SIM", max(seeds/20, 20)},
		{".", "TestTransactionsOverPartitions", "CHAOS_SIM_SEED", "CHAOS_SIM", max(seeds/20, 10)},
		{".", "TestShortHistoriesOverPartitions", "CHAOS_SIM_SEED", "CHAOS_SIM", max(seeds/2, 1)},
		{".", "TestTwoReplicasKeepTransactionsSerializable", "CHAOS_SIM_SEED", "CHAOS_SIM", max(seeds/40, 2)},
		{".", "TestResetNeverBringsBackOldValues", "CHAOS_SIM_SEED", "CHAOS_SIM", max(seeds/40, 2)},
		{".", "TestWhatAPartialFailureCosts", "CHAOS_SIM_SEED", "CHAOS_SIM", max(seeds/40, 5)},
		{".", "TestSimulatedJobsSurviveNodeFailures", "CHAOS_SIM_SEED", "CHAOS_SIM", max(seeds/40, 2)},
		{".", "TestMachineFaults", "CHAOS_SIM_SEED", "CHAOS_SIM", max(seeds/20, len(machineFaults))},
		{".", "TestDegradedNodes", "CHAOS_SIM_SEED", "CHAOS_SIM", max(seeds/100, len(degradedScenarios))},
		{".", "TestSplitSurvivesFaults", "CHAOS_SIM_SEED", "CHAOS_SIM", min(max(seeds/20, 8), len(splitScenarios))},
		{".", "TestMoveSurvivesFaults", "CHAOS_SIM_SEED", "CHAOS_SIM", min(max(seeds/20, 5), len(moveScenarios))},
	} {
		t.Run(s.test, func(t *testing.T) {
			program, err := programs[s.folder]()
			if err != nil {
				t.Fatal(err)
			}
			prints := s.play(t, program, first, s.seeds)
			if len(prints) != s.seeds {
				t.Errorf("%d of %d seeds were played", len(prints), s.seeds)
			}
			for _, seed := range []int{first, first + s.seeds/2, first + s.seeds - 1} {
				if again := s.part(t, program, seed, 1); again[seed] != prints[seed] {
					t.Errorf("seed %d went %q, and then %q", seed, prints[seed], again[seed])
				}
			}
		})
	}
}

// seededBinary returns a function that builds a package's tests with the seeded runtime on its first call.
func seededBinary(t *testing.T, dir string) func() (string, error) {
	binary := filepath.Join(t.TempDir(), "seeded.test")
	return sync.OnceValues(func() (string, error) {
		if out, err := exec.Command("go", "run", "../internal/seeded", "test", "-pgo=off", "-c", "-o", binary, dir).CombinedOutput(); err != nil {
			return "", fmt.Errorf("%w: %s", err, out)
		}
		return binary, nil
	})
}

// piece is how many seeds a process plays at most: a long run shows how far it is, and stays away
// from the time limit of its processes.
const piece = 200

// play has each processor play one piece after the other.
func (s simulation) play(t *testing.T, program string, first, seeds int) map[int]string {
	size := min(piece, (seeds+runtime.NumCPU()-1)/runtime.NumCPU())
	prints := map[int]string{}
	var mu sync.Mutex
	next := first // guarded by mu
	var all sync.WaitGroup
	for range runtime.NumCPU() {
		all.Go(func() {
			mu.Lock()
			defer mu.Unlock()
			for next < first+seeds {
				from := next
				next = min(from+size, first+seeds)
				count := next - from
				mu.Unlock()
				part := s.part(t, program, from, count)
				mu.Lock()
				maps.Copy(prints, part)
				t.Logf("%d of %d seeds were played", len(prints), seeds)
			}
		})
	}
	all.Wait()
	return prints
}

var told = regexp.MustCompile(`seed (\d+): (.*)`)

// part plays seeds in one process, and returns what it says of each.
func (s simulation) part(t *testing.T, program string, first, seeds int) map[int]string {
	c := suite.EndWithParent(exec.Command(program, "-test.run", "^"+s.test+"$", "-test.v", "-test.timeout", "60m"))
	c.Dir = s.folder
	c.Env = append(os.Environ(), fmt.Sprint(s.seed, "=", first), fmt.Sprint(s.count, "=", seeds))
	out, err := c.CombinedOutput()
	if err != nil {
		t.Errorf("%s=%d %s=%d go run ./tests/internal/seeded test -run %s %s: %v\n%s", s.seed, first, s.count, seeds,
			s.test, "./"+filepath.Join("tests/chaos", s.folder), err, complaints(string(out)))
	}
	prints := map[int]string{}
	for _, m := range told.FindAllStringSubmatch(string(out), -1) {
		seed, _ := strconv.Atoi(m[1])
		prints[seed] = m[2]
	}
	return prints
}

// complaints leaves out what is said of the seeds that went well.
func complaints(out string) string {
	lines := strings.Split(out, "\n")
	var kept []string
	for _, l := range lines {
		if !strings.HasPrefix(l, "=== ") && !strings.Contains(l, "--- PASS") && !told.MatchString(l) && len(kept) < 60 {
			kept = append(kept, l)
		}
	}
	return strings.Join(kept, "\n")
}
