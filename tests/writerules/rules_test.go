package writerules

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestMain(m *testing.M) {
	suite.CollectSeldom()
	code := m.Run()
	peer.Clean()
	os.Exit(code)
}

const allPaths = 20

func TestEveryWritePathObeysEveryRule(t *testing.T) {
	suite.Long(t)
	paths, deadline := suite.Nightly(2, 6), time.Now()
	duration := os.Getenv("DURATION")
	if duration != "" {
		d, err := time.ParseDuration(duration)
		noError(t, err)
		deadline = deadline.Add(d)
	}
	rounds, checks := 0, map[string]int{}
	for ; rounds == 0 || time.Now().Before(deadline) && !t.Failed(); rounds++ {
		seed := uint64(1)
		if duration != "" {
			seed, paths = suite.Seed(t), allPaths
		}
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { runRound(t, seed, paths, checks) })
	}
	t.Logf("%d seeds; checks by rule: %v", rounds, checks)
}

// runRound runs a new scenario of each command on all standalone paths and up to maxPaths cluster paths.
func runRound(t *testing.T, seed uint64, maxPaths int, checks map[string]int) {
	standalone, cluster := deploy(t, 1, rand.New(rand.NewPCG(seed, 1))), deploy(t, 3, rand.New(rand.NewPCG(seed, 3)))
	standalone.migrationPort = cluster.Node(0).Endpoint().Port
	scenarios := standalone.scenarios()
	for _, d := range []*deployment{standalone, cluster} {
		t.Run(fmt.Sprint("RM/nodes=", d.Size()), d.checkRM)
		t.Run(fmt.Sprint("quota limit/nodes=", d.Size()), d.checkQuotaLimit)
		var trials []*trial
		for _, s := range scenarios {
			paths := slices.DeleteFunc(d.paths(), func(p path) bool { return !d.supports(s, p) })
			d.rand.Shuffle(len(paths), func(i, j int) { paths[i], paths[j] = paths[j], paths[i] })
			if d.clustered() {
				paths = paths[:min(len(paths), maxPaths)]
			}
			for _, p := range paths {
				trials = append(trials, d.newTrial(s, p, 0))
			}
		}
		d.checkDurability(d.run(trials))
		t.Logf("%d nodes: %d trials of %d commands", d.Size(), len(trials), len(scenarios))
		for rule, n := range d.checks {
			checks[rule] += n
		}
		d.report()
	}
}

// run checks every rule except durability. It returns the trials that it ran, grouped by database.
func (d *deployment) run(trials []*trial) (groups [][]*trial) {
	// Commands without keys run first, one at a time. Separate databases keep one flush from hiding the loss of another.
	db := 0
	for _, tr := range filter(trials, func(tr *trial) bool { return tr.global }) {
		if tr.probe == nil {
			db += 2
		}
		alone := []*trial{d.newTrial(tr.scenario, tr.path, db)}
		d.createMarkers(db)
		d.prepare(alone...)
		d.checkEffects(alone)
		groups = append(groups, alone)
	}
	d.createMarkers(0)
	d.admin().must("SETRANGE", "q:ballast", "2200000", "x")
	d.prepare(trials...)
	d.checkACLs(trials)

	// A command that needs no memory must also succeed at a limit.
	keyed := filter(trials, hasKeys)
	var unlimited, atMemory, atQuota []*trial
	for _, tr := range keyed {
		switch n := d.rand.IntN(3); {
		case n == 0 || needsQuota(tr):
			unlimited = append(unlimited, tr)
		case n == 1 && !claims(tr) && !needsMemory(tr):
			atMemory = append(atMemory, tr)
		default:
			atQuota = append(atQuota, tr)
		}
	}
	d.withFullMemory(func() {
		d.checkRefused(ruleMemory, "writer", memoryRefusal, filter(trials, needsMemory))
		d.checkEffects(atMemory)
	})
	d.withFullQuota(func() {
		d.checkRefused(ruleQuota, "writer", quotaRefusal, filter(keyed, needsQuota))
		d.checkEffects(atQuota)
	})
	d.checkEffects(unlimited)
	return append(groups, keyed)
}
