package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// plan is what a seed chooses.
type plan struct {
	seed   uint64
	nodes  int
	faults []string // by name, "" for any
	args   []string
	disk   bool
	lazy   bool // appendfsync everysec
	one    bool // partition: transactions may combine any keys
	auto   bool // partitions auto, with a split before one of the faults

	spread      bool // leaders do not follow the traffic, so transactions span nodes
	tls         bool // on the bus, and for the workers that use the client port
	fullMemory  bool
	readMostly  bool
	twoReplicas bool
	oneReplica  bool
	longFaults  []string // see nemesis.longFaults
}

// setup returns the settings that decide which machine faults keep the data.
func (p plan) setup() setup {
	s := setup{replicas: 3, fullMemory: p.fullMemory}
	if p.disk {
		s.appendfsync = p.args[slices.Index(p.args, "--appendfsync")+1]
	}
	if p.twoReplicas {
		s.replicas = 2
	} else if p.oneReplica {
		s.replicas = 1
	}
	return s
}

// planOf chooses a cluster and so many faults.
func planOf(seed uint64, rounds int) plan {
	rnd := rand.New(rand.NewPCG(seed, 1))
	p := plan{seed: seed, nodes: 3, faults: make([]string, rounds), args: []string{"--partitions", "16"}, one: seed%3 == 1}
	if only := number("CHAOS_PARTITIONS", 0); only != 0 {
		p.one = only == 1
	}
	if p.one {
		p.args = []string{"--partitions", "1", "--databases", fmt.Sprint(databases)}
	} else if p.auto = seed%3 == 2; p.auto {
		p.args = []string{"--partitions", "auto"}
	}
	if rnd.IntN(3) == 0 {
		p.nodes = 5
	}
	switch rnd.IntN(4) {
	case 0:
		p.disk = true
		p.args = append(p.args, "--appendonly", "yes", "--appendfsync", "always")
		if p.lazy = seed%2 == 1; p.lazy {
			p.args[len(p.args)-1] = "everysec"
		}
	case 1:
		p.args = append(p.args, "--dead-after", "3")
	}
	replicas := number("CHAOS_REPLICAS", []int{3, 3, 3, 2, 3, 1, 3}[seed%7])
	p.twoReplicas, p.oneReplica = replicas == 2, replicas == 1
	p.spread = rnd.IntN(2) == 0
	p.readMostly = !p.oneReplica && useReadMostly(seed%3 != 0)
	if seed%4 == 1 && !slices.Contains(p.args, "--dead-after") { // no fault lasts long enough for a reset
		p.args = append(p.args, "--partition-loss-policy", "reset", "--dead-after", "30")
	}
	p.tls = number("CHAOS_TLS", int(seed/4%2)) == 1
	p.faults[rounds-1] = []string{"reconnects", "overload", "", ""}[seed%4]
	if useFullMemory(seed%5 == 1) { // includes the second run of TestChaos, which has partitions auto
		return p.withFullMemory()
	}
	return p
}

// number is an environment variable's value, or a default.
func number(name string, otherwise int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil {
		return n
	}
	return otherwise
}

// play is one run; its notes are kept when something is wrong.
func play(t *testing.T, p plan) {
	dir, err := os.MkdirTemp("", fmt.Sprintf("cached-chaos-%d-", p.seed))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if !t.Failed() {
			os.RemoveAll(dir)
		}
	})
	p.args = append(p.args, "--replicas", fmt.Sprint(p.setup().replicas))
	if p.spread {
		p.args = append(p.args, "--leaders-follow-traffic", "no")
	}
	if p.tls {
		p.args = append(p.args, tlsArgs(t, dir)...)
	}
	f, wires := startBinary(t, settableClockBinary(t), dir, p.nodes, append(p.args, "--cluster-write-timeout", "4")...)
	notes, books := newNotes(), newLedger()
	d, combining := &diary{notes: notes, apart: !p.one}, 0
	if p.one || p.fullMemory {
		combining = 4
	}
	n := &nemesis{cluster: f, wires: wires, notes: notes, rnd: rand.New(rand.NewPCG(p.seed, 2)), disk: p.disk, lazy: p.lazy, twoReplicas: p.twoReplicas}
	n.setup, n.longFaults, n.auditor = p.setup(), p.longFaults, newAuditor(n, notes, shares, processStall)
	var trouble []string
	violations := p.underPressure(t, f, notes, func() {
		if slices.Contains(p.faults, "overload") {
			n.checkOverload(t)
		}
		stop := crew(8, combining, p.seed, f, notes, books, d)
		defer stop()
		defer books.watchMessages(f)()
		defer n.auditor.watch()()
		found := p.underReads(t, f, notes, func() {
			for round, name := range p.faults {
				n.between(100*time.Millisecond, time.Second)
				if p.auto && round == int(p.seed/3)%len(p.faults) {
					n.splitPartition(t)
				}
				if name == "" {
					name = n.choose()
				}
				if err := n.strike(name); err != nil {
					trouble = append(trouble, err.Error())
					return
				}
			}
			if err := errors.Join(n.auditor.awaitTolerance(n.rnd), f.AwaitReady(90*time.Second)); err != nil {
				trouble = append(trouble, err.Error())
			}
			time.Sleep(300 * time.Millisecond)
		})
		trouble = append(trouble, found...)
	})
	trouble = slices.Concat(trouble, violations, n.auditor.violations)
	trouble = append(trouble, verdict(f, notes, books, d)...)
	bad := countLogged(f, "DATA RACE", "panic:", "fatal error:", group.BrokenLogMessage)
	back := countLogged(f, "rolling them back")
	if bad > 0 {
		trouble = append(trouble, fmt.Sprintf("the logs tell of %d panics, data races or broken replicas", bad))
	}
	t.Logf("seed %d: %d nodes %v, %d calls answered, %d in doubt, %d refused, %d runs taken back, %d steps to find an order; %v; %s", p.seed, p.nodes, p.args,
		notes.counts[done], notes.counts[unknown], notes.counts[nothing], back, d.steps, n.auditor, strings.Join(struck(notes), " "))
	if len(trouble) == 0 {
		return
	}
	f.DumpStacks()
	if wires != nil {
		keepDisks(t, f)
	}
	d.save(dir)
	for i, x := range trouble {
		if i == 20 {
			t.Errorf("and %d more", len(trouble)-i)
			break
		}
		t.Error(x)
	}
	t.Errorf("seed %d: notes are in %s", p.seed, filepath.Join(dir, "history.jsonl"))
}

// splitPartition splits the only partition, unless the cluster has already done so.
func (n *nemesis) splitPartition(t *testing.T) {
	n.notes.fault("split the partition")
	var last string
	for end := time.Now().Add(90 * time.Second); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		c, err := dial(n.cluster.Running()[0].Addr())
		if err != nil {
			last = err.Error()
			continue
		}
		r, err := c.do("NODE", "SPLIT", "COLOCATE", "") // the transactions must span partitions afterwards
		c.close()
		if last = fmt.Sprint(text(r), " ", err); judge(r, err) == done || strings.Contains(last, "already been split") {
			return
		}
	}
	t.Errorf("cannot split the partition: %s", last)
}

// struck are the names of the faults that there were.
func struck(n *notes) (names []string) {
	for _, x := range n.faults {
		if isFault(x.What) {
			names = append(names, x.What)
		}
	}
	return names
}

// verdict looks at everything when the cluster is whole again.
func verdict(f *testcluster.Cluster, n *notes, l *ledger, d *diary) (trouble []string) {
	reader := newWorker(1, 0, f, n, l) // at the port for any key
	d.finish(reader)
	if err := n.checkPipelines(reader, !d.apart); err != nil {
		trouble = append(trouble, err.Error())
	}
	keys := map[string]bool{}
	for _, c := range n.calls {
		keys[c.Key] = true
	}
	for key := range keys { // what is there at the end belongs to the history
		c := call{Kind: "get", Key: key, Begun: n.now()}
		r, err := finally(f, "GET", key)
		if err != nil {
			return append(trouble, fmt.Sprintf("%s cannot be read at the end: %v", key, err))
		}
		c.Out = text(r)
		n.call(c, done)
	}
	trouble = append(trouble, n.odd...)
	trouble = append(trouble, l.check(f)...)
	if err := f.VerifyReplicas(30 * time.Second); err != nil {
		trouble = append(trouble, err.Error())
	}
	trouble = append(trouble, d.check()...)
	return append(trouble, n.checkRegisters()...)
}

// TestHistories is the short form: a few runs of chosen faults.
func TestHistories(t *testing.T) {
	suite.Root(t)
	t.Parallel()
	rounds := [][]string{{"kill", "pause", "isolate"}, {"roll", "oneWay", "link"}}
	for i, names := range rounds {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			p := plan{seed: uint64(number("CHAOS_SEED", 1) + i), nodes: 3, args: []string{"--partitions", "16"}, readMostly: useReadMostly(true), spread: i == 0}
			for _, name := range names {
				p.faults = append(p.faults, name)
			}
			play(t, p)
		})
	}
}

// TestHistoriesWithMachineFaults injects every machine fault once. Only the hung disk lasts long,
// because the simulation covers the long faults at less cost.
func TestHistoriesWithMachineFaults(t *testing.T) {
	suite.Root(t)
	t.Parallel()
	p := plan{seed: uint64(number("CHAOS_SEED", 1)), nodes: 3, disk: true, lazy: true, spread: true, longFaults: []string{"hungDisk"},
		args: []string{"--partitions", "16", "--appendonly", "yes", "--appendfsync", "everysec"}}
	for _, f := range machineFaults {
		p.faults = append(p.faults, f.name)
	}
	play(t, p)
}

// TestChaos is the long form (make chaos).
func TestChaos(t *testing.T) {
	runs := number("CHAOS", 0)
	if runs == 0 {
		t.Skip("the long form is asked for by CHAOS=runs (make chaos)")
	}
	end := time.Now().Add(time.Duration(number("CHAOS_MINUTES", 60)) * time.Minute)
	first := number("CHAOS_SEED", 1000)
	for i := range runs {
		if time.Now().After(end) {
			t.Logf("%d of %d runs in the time that there was", i, runs)
			return
		}
		p := planOf(uint64(first+i), 4)
		if only := os.Getenv("CHAOS_FAULTS"); only != "" {
			p.faults = strings.Fields(only)
			for _, name := range p.faults {
				if !isFault(name) {
					t.Fatalf("CHAOS_FAULTS: there is no fault %q; names are separated by blanks", name)
				}
			}
		}
		t.Run(fmt.Sprint(p.seed), func(t *testing.T) { play(t, p) })
	}
}
