package chaos

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
)

const (
	troubleLimit  = 10 * time.Second // after this much trouble, status must explain it
	calmPeriod    = 2 * time.Second  // without errors or stalls, it ends a period of trouble
	failoverLimit = 20 * time.Second // for a cluster to serve again after a tolerated failure
)

// A reply that takes longer than this is a stall. The limit for real processes allows for a busy machine.
const (
	simulatedStall = 100 * time.Millisecond
	processStall   = 200 * time.Millisecond
)

// auditor checks that status tells the truth:
//
//  1. If a client has seen errors or stalls for 10 s, status is not ok and names the faulty nodes
//     and the cause. If it advises waiting, the problem must change within 10 s.
//  2. If status claims that the cluster tolerates a node failure, killing a node confirms it.
type auditor struct {
	bed   testbed
	notes *notes
	keys  []string // one per partition
	stall time.Duration

	fault                atomic.Pointer[episode]
	explained, confirmed atomic.Int64 // how often each check applied

	mu         sync.Mutex
	violations []string
}

// episode is the latest fault.
type episode struct {
	nodes []int
	cause *regexp.Regexp // nil if the faulty nodes are not known
	over  atomic.Bool
}

func newAuditor(bed testbed, notes *notes, partitions int, stall time.Duration) *auditor {
	a := &auditor{bed: bed, notes: notes, stall: stall}
	for p := range partitions {
		a.keys = append(a.keys, "status:{"+keyIn(p*shares/partitions)+"}")
	}
	a.beginOtherFault()
	return a
}

// beginOtherFault announces a fault that is not a machine fault. Trouble is measured separately for each fault.
func (a *auditor) beginOtherFault() { a.fault.Store(new(episode)) }

func (a *auditor) violation(format string, args ...any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.violations) < 5 {
		a.violations = append(a.violations, fmt.Sprintf("at %s: ", a.notes.now().Round(time.Millisecond))+fmt.Sprintf(format, args...))
	}
}

// watch runs a probing client on each node until the returned function is called.
func (a *auditor) watch() (stop func()) {
	quit := make(chan struct{})
	var clients sync.WaitGroup
	for _, node := range a.bed.running() {
		clients.Go(func() { a.watchNode(node, quit) })
	}
	return sync.OnceFunc(func() { close(quit); clients.Wait() })
}

// trouble is a period in which one client keeps seeing errors or stalls.
type trouble struct {
	fault       *episode
	first, last time.Time
	advice      map[advice]time.Time // since when status has advised waiting

	// suspicion is a misleading status. It becomes a violation at the next error or stall, which
	// proves that the trouble had not just ended.
	suspicion string
}

type advice struct {
	reporter int
	problem  cluster.Problem
}

func (a *auditor) watchNode(node int, stop chan struct{}) {
	var t trouble
	rnd := rand.New(rand.NewPCG(uint64(node), 6)) // a fixed interval could stay in phase with a periodic fault
	for sleepUnlessStopped(time.Duration(100+rnd.IntN(300))*time.Millisecond, stop) {
		keys := a.keys
		if time.Since(t.last) > calmPeriod { // a sample is enough to notice trouble, and costs less
			keys = []string{keys[rnd.IntN(len(keys))], keys[rnd.IntN(len(keys))]}
		}
		began, symptom := a.probe(node, keys)
		if symptom == "" {
			continue
		}
		if fault := a.fault.Load(); fault != t.fault || began.Sub(t.last) > calmPeriod {
			t = trouble{fault: fault, first: began, advice: map[advice]time.Time{}}
		}
		if t.suspicion != "" {
			a.violation("a client of %s has been in trouble for %s (%s), but %s", name(node), t.last.Sub(t.first).Round(time.Millisecond), symptom, t.suspicion)
			return
		}
		t.last = time.Now()
		if running := a.bed.running(); len(running) > 0 {
			t.suspicion = a.inspect(&t, node, running[rnd.IntN(len(running))])
		}
	}
}

// probe writes keys through a node. It describes the first error or stall, if any.
func (a *auditor) probe(node int, keys []string) (began time.Time, symptom string) {
	for _, key := range keys {
		began = time.Now()
		r, o := a.bed.request(node, "SET", key, "1")
		if took := time.Since(began); o != done || took > a.stall {
			return began, fmt.Sprintf("SET %s returned %.40q after %s", key, r.Str, took.Round(time.Millisecond))
		}
	}
	return began, ""
}

// inspect asks a node for the status while a client of another node is in trouble. It returns how
// the status is misleading, or "".
func (a *auditor) inspect(t *trouble, client, reporter int) string {
	wasOver := t.fault.over.Load()
	s := a.bed.status(reporter)
	if s == nil || !isMember(s, client) || wasOver != t.fault.over.Load() {
		return ""
	}
	lie := t.futileAdvice(s, reporter)
	if lie == "" && t.last.Sub(t.first) >= troubleLimit {
		a.explained.Add(1)
		lie = t.fault.unexplained(s, reporter)
	}
	if lie == "" {
		return ""
	}
	return fmt.Sprintf("status on %s %s; its problems are %+v", name(reporter), lie, s.Problems)
}

func isMember(s *cluster.Status, node int) bool {
	return slices.ContainsFunc(s.Nodes, func(n cluster.NodeStatus) bool { return n.ID == name(node) && n.State != "removed" })
}

// futileAdvice describes advice to wait that cannot come true or has not come true.
func (t *trouble) futileAdvice(s *cluster.Status, reporter int) string {
	for old := range t.advice {
		if old.reporter == reporter && !slices.Contains(s.Problems, old.problem) {
			delete(t.advice, old)
		}
	}
	for _, p := range s.Problems {
		if !strings.HasPrefix(p.Remedy, "wait") {
			continue
		}
		switch since, known := t.advice[advice{reporter, p}]; {
		case s.Meta.Alive < s.Meta.Needed:
			return fmt.Sprintf("advises %q, although the metadata group has no majority", p.Remedy)
		case !known:
			t.advice[advice{reporter, p}] = time.Now()
		case time.Since(since) >= troubleLimit:
			return fmt.Sprintf("has advised %q for %s, and nothing changed", p.Remedy, troubleLimit)
		}
	}
	return ""
}

// unexplained describes what the status fails to report about the fault.
func (e *episode) unexplained(s *cluster.Status, reporter int) string {
	if s.State == "ok" {
		return "is ok"
	}
	// A node with a bad link or a stalled process cannot tell whether it or its peers are at fault.
	if e.cause == nil || e.over.Load() || e.cause == slowCause && slices.Contains(e.nodes, reporter) {
		return ""
	}
	for _, node := range e.nodes {
		explains := func(p cluster.Problem) bool {
			return strings.Contains(p.What, name(node)) && e.cause.MatchString(p.What)
		}
		if !slices.ContainsFunc(s.Problems, explains) {
			return fmt.Sprintf("has no problem that names %s and matches %q", name(node), e.cause)
		}
	}
	return ""
}

func claimsTolerance(s *cluster.Status) bool {
	return s != nil && s.Tolerance != nil && s.Tolerance.Failures > 0
}

// awaitTolerance kills a random node as soon as status claims that the cluster tolerates it, which
// is when the claim is most likely to be premature. The cluster must be free of faults.
func (a *auditor) awaitTolerance(rnd *rand.Rand) error {
	running := a.bed.running()
	var s *cluster.Status
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		switch s = a.bed.status(running[rnd.IntN(len(running))]); {
		case claimsTolerance(s):
			return a.confirmTolerance(s, running[rnd.IntN(len(running))])
		case s != nil && s.Copies == 1:
			return nil
		}
	}
	return fmt.Errorf("the cluster does not tolerate a node failure 2 minutes after the last fault; status is %+v", s)
}

// confirmTolerance kills a node, verifies that the others serve every partition and can change the
// metadata, and restarts the node. The histories of the run show whether data was lost.
func (a *auditor) confirmTolerance(claim *cluster.Status, victim int) error {
	a.beginOtherFault()
	a.notes.fault("kill %s, which status on %s claims to tolerate", name(victim), claim.Asked)
	a.confirmed.Add(1)
	a.bed.killNode(victim)
	deadline := time.Now().Add(failoverLimit)
	expect := func(what string, works func() bool) bool {
		for !works() {
			if time.Now().After(deadline) {
				a.violation("status claimed to tolerate a node failure, but %s fails %s after %s was killed; its problems were %+v", what, failoverLimit, name(victim), claim.Problems)
				return false
			}
			time.Sleep(100 * time.Millisecond)
		}
		return true
	}
	served := true
	for _, key := range a.keys {
		for _, words := range [][]string{{"SET", key, "1"}, {"GET", key}} {
			served = served && expect(words[0]+" "+key, func() bool { _, ok := a.anyNode(words...); return ok })
		}
	}
	if served {
		expect("a metadata change", func() bool { return slices.ContainsFunc(a.bed.running(), a.bed.changeMetadata) })
	}
	return a.bed.startNode(victim)
}

func (a *auditor) String() string {
	return fmt.Sprintf("status checked %d times in trouble and %d times by a kill", a.explained.Load(), a.confirmed.Load())
}
