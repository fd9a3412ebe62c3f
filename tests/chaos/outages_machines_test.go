package chaos

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// A machine fault is measured until no client has been delayed for quietPeriod, within these limits.
const (
	quietPeriod     = 5 * time.Second
	shortestMeasure = 8 * time.Second
	longestMeasure  = 25 * time.Second
)

// machineOutage is a machine fault on one node of three, during which the clients of the other two are measured.
type machineOutage struct {
	name, fault string
	args        []string
}

var appendOnly = []string{"--appendonly", "yes"}

var machineOutages = []machineOutage{
	{"hungDisk", "hungDisk", appendOnly},
	{"hungDiskReset", "hungDisk", []string{"--partition-loss-policy", "reset", "--dead-after", "15"}},
	{"fullDiskTwoReplicas", "fullDisk", []string{"--appendonly", "yes", "--replicas", "2"}},
	{"slowDisk", "slowDisk", appendOnly},
	{"slowNode", "slowNode", nil},
	{"packetLoss", "packetLoss", nil},
	{"flappingNode", "flappingNode", nil},
	{"clockStep", "clockAhead", nil},
	{"powerCut", "powerCut", appendOnly},
}

// measure uses a new cluster for each run, because a node that has failed before is trusted less.
func (o machineOutage) measure(t *testing.T, runs int) {
	binary := settableClockBinary(t)
	var gaps, ends []time.Duration
	for run := range runs {
		t.Run(fmt.Sprint(run), func(t *testing.T) {
			gap, end := o.once(t, binary, run)
			gaps, ends = append(gaps, gap.Round(time.Millisecond)), append(ends, end.Round(time.Millisecond))
		})
	}
	t.Logf("%s: longest gap between writes %v; last delay of more than %s ended after %v (measured for at most %s)",
		o.name, gaps, processStall, ends, longestMeasure)
}

// once returns the longest time without an acknowledged write, and the time from the fault to the
// end of the last delay. In even runs, the faulty node leads the metadata group.
func (o machineOutage) once(t *testing.T, binary string, run int) (gap, end time.Duration) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, links := startBinary(t, binary, t.TempDir(), 3, append([]string{"--partitions", fmt.Sprint(shares)}, o.args...)...)
	n, f := &nemesis{cluster: c, wires: links, notes: newNotes()}, machineFaultNamed(o.fault)
	if !n.canInject(f) {
		t.Skipf("cannot inject %s: it needs root and the programs that make peers installs", f.name)
	}
	check(c.AwaitSettled(time.Minute))
	status, err := c.Node(0).Status()
	check(err)
	victim := (slices.IndexFunc(n.running(), func(i int) bool { return name(i) == status.Meta.Leader }) + run%2) % 3
	books := newLedger()
	writers, stop := startWriters(c, books)
	defer stop()
	hung := -1
	if f.name == "powerCut" {
		hung = victim
	}
	check(served(writers, hung, 30*time.Second))
	healthy := slices.DeleteFunc(slices.Clone(writers), func(w *writer) bool { return w.home == victim })
	for _, w := range healthy {
		w.begin(hung)
	}
	began := time.Now()
	mend, err := f.inject(n, []int{victim})
	defer mend() //nolint:errcheck // checked below, unless the test has already failed
	check(err)
	for time.Since(began) < min(max(shortestMeasure, end+quietPeriod), longestMeasure) {
		time.Sleep(100 * time.Millisecond)
		for _, w := range healthy {
			gap, end = max(gap, w.longestGap()), max(end, w.lastDelay().Sub(began))
		}
	}
	check(mend())
	stop()
	for _, violation := range books.check(c) {
		t.Error(violation)
	}
	return gap, end
}
