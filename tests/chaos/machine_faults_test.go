package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
)

// testbed is a cluster whose machines can be made to fail. The simulation and the process suite
// both implement it, so they share the machine faults and the status checks.
type testbed interface {
	running() []int
	request(node int, words ...string) (protocol.Reply, outcome)
	status(node int) *cluster.Status // nil if the node does not reply
	changeMetadata(node int) bool

	killNode(node int)
	startNode(node int) error
	cutPower(nodes []int) error // kills the nodes, tears their WAL tails and changes their boot IDs

	suspend(node int, d time.Duration) error // returns when the node has resumed
	setClock(node int, offset time.Duration) error
	hangDisk(node int) (undo, error)
	slowDisk(node int) (undo, error)
	fillDisk(node int) (undo, error)
	dropPackets(node, percent int) (undo, error)
}

// undo ends a fault.
type undo func() error

// slowDiskLatency is how long a slow disk takes for a write.
const slowDiskLatency = 300 * time.Millisecond

// machineFault is a failure of a machine that a kill, a pause or a network cut does not resemble.
type machineFault struct {
	name  string
	cause *regexp.Regexp // matches the problem that status must report
	scope scope
	begin func(b testbed, node int) (undo, error) // nil for a power cut
}

// scope says which machines a fault affects.
type scope int

const (
	oneNode scope = iota
	anyNodes
	allNodes
)

var (
	diskCause  = regexp.MustCompile(`disk|WAL`)
	clockCause = regexp.MustCompile(`clock`)
	downCause  = regexp.MustCompile(`unreachable`)
	// A peer cannot always tell a stalled process from a bad link.
	slowCause = regexp.MustCompile(`slow|stall|packet|unreachable`)
)

var machineFaults = []machineFault{
	{"hungDisk", diskCause, oneNode, testbed.hangDisk},
	{"slowDisk", diskCause, oneNode, testbed.slowDisk},
	{"fullDisk", diskCause, oneNode, testbed.fillDisk},
	{"slowNode", slowCause, oneNode, suspendRepeatedly(250*time.Millisecond, 30*time.Millisecond)},
	{"flappingNode", slowCause, oneNode, suspendRepeatedly(1500*time.Millisecond, 1500*time.Millisecond)},
	{"packetLoss", slowCause, oneNode, func(b testbed, node int) (undo, error) { return b.dropPackets(node, 10) }},
	{"clockAhead", clockCause, oneNode, stepClock(24 * time.Hour)},
	{"clockBehind", clockCause, oneNode, stepClock(-24 * time.Hour)},
	{"clockDrift", clockCause, oneNode, driftClock},
	{"allClocksStep", clockCause, allNodes, stepClock(time.Minute)},
	{"powerCut", downCause, anyNodes, nil},
}

// machineFaultNamed returns nil if there is no such fault.
func machineFaultNamed(name string) *machineFault {
	if i := slices.IndexFunc(machineFaults, func(f machineFault) bool { return f.name == name }); i >= 0 {
		return &machineFaults[i]
	}
	return nil
}

// victims chooses the machines that the fault affects.
func (f *machineFault) victims(running []int, rnd *rand.Rand) []int {
	rnd.Shuffle(len(running), func(i, j int) { running[i], running[j] = running[j], running[i] })
	switch f.scope {
	case anyNodes:
		return running[:1+rnd.IntN(len(running))]
	case allNodes:
		return running
	}
	return running[:1]
}

// inject starts the fault. The caller must call end even after an error, and may call it repeatedly.
func (f *machineFault) inject(b testbed, nodes []int) (end undo, err error) {
	var undos []undo
	end = sync.OnceValue(func() (err error) {
		for _, u := range undos {
			err = errors.Join(err, u())
		}
		return err
	})
	if f.begin == nil {
		for _, node := range nodes {
			undos = append(undos, func() error { return b.startNode(node) })
		}
		return end, b.cutPower(nodes)
	}
	for _, node := range nodes {
		u, err := f.begin(b, node)
		if err != nil {
			return end, fmt.Errorf("cannot inject %s on %s: %w", f.name, name(node), err)
		}
		undos = append(undos, u)
	}
	return end, nil
}

// repeat calls step, with a pause after each call, until it fails or is undone.
func repeat(pause time.Duration, step func() error) undo {
	stop, result := make(chan struct{}), make(chan error, 1)
	go func() {
		err := step()
		for err == nil && sleepUnlessStopped(pause, stop) {
			err = step()
		}
		result <- err
	}()
	return func() error {
		close(stop)
		return <-result
	}
}

// sleepUnlessStopped returns false if stop is closed first.
func sleepUnlessStopped(d time.Duration, stop <-chan struct{}) bool {
	select {
	case <-stop:
		return false
	case <-time.After(d):
		return true
	}
}

func suspendRepeatedly(suspended, running time.Duration) func(testbed, int) (undo, error) {
	return func(b testbed, node int) (undo, error) {
		return repeat(running, func() error { return b.suspend(node, suspended) }), nil
	}
}

func stepClock(offset time.Duration) func(testbed, int) (undo, error) {
	return func(b testbed, node int) (undo, error) {
		return func() error { return b.setClock(node, 0) }, b.setClock(node, offset)
	}
}

// driftClock makes a wall clock run 10% fast, so it exceeds the skew limit after 5 s.
func driftClock(b testbed, node int) (undo, error) {
	began := time.Now()
	stop := repeat(20*time.Millisecond, func() error { return b.setClock(node, time.Since(began)/10) })
	return func() error { return errors.Join(stop(), b.setClock(node, 0)) }, nil
}

// inject is machineFault.inject, and requires status to report the fault until end is called.
func (a *auditor) inject(f *machineFault, nodes []int) (end undo, err error) {
	e := &episode{nodes: nodes, cause: f.cause}
	a.fault.Store(e)
	mend, err := f.inject(a.bed, nodes)
	return func() error { e.over.Store(true); return mend() }, err
}

// longFault is long enough for all status checks to apply.
const longFault = 14 * time.Second

// strike injects a fault for some time and ends it. During a long fault, it also tests the
// tolerance that status claims.
func (a *auditor) strike(f *machineFault, nodes []int, d time.Duration, rnd *rand.Rand) (err error) {
	a.notes.fault("%s on %v for %s", f.name, nodes, d)
	var sessions []string
	if f.cause == clockCause {
		sessions = a.setKeys("session", time.Hour)
	}
	end, err := a.inject(f, nodes)
	defer func() { err = errors.Join(err, end()) }()
	if err != nil {
		return err
	}
	time.Sleep(d)
	if f.cause == clockCause {
		if len(nodes) > 1 { // a lock that is set while a step is pending lasts until the nodes take the step
			time.Sleep(6*time.Second - d)
		}
		a.checkExpiry(sessions)
	}
	healthy := slices.DeleteFunc(a.bed.running(), func(i int) bool { return slices.Contains(nodes, i) })
	if d < longFault || len(healthy) == 0 {
		return nil
	}
	if s := a.bed.status(healthy[0]); claimsTolerance(s) {
		return a.confirmTolerance(s, healthy[rnd.IntN(len(healthy))])
	}
	return nil
}

// setKeys sets one key with a TTL in each partition, and returns the keys that were acknowledged.
func (a *auditor) setKeys(kind string, ttl time.Duration) (keys []string) {
	for _, key := range a.keys {
		if _, ok := a.anyNode("SET", key+kind, "1", "PX", fmt.Sprint(ttl.Milliseconds())); ok {
			keys = append(keys, key+kind)
		}
	}
	return keys
}

// checkExpiry verifies that a wrong clock neither expires the sessions nor keeps new locks alive.
func (a *auditor) checkExpiry(sessions []string) {
	locks := a.setKeys("lock", 100*time.Millisecond)
	time.Sleep(time.Second)
	for _, key := range slices.Concat(sessions, locks) {
		if r, ok := a.anyNode("EXISTS", key); ok && (r.Int == 1) != slices.Contains(sessions, key) {
			a.violation("EXISTS %s returns %d while a clock is wrong", key, r.Int)
		}
	}
}

// anyNode tries a command on each running node until it succeeds.
func (a *auditor) anyNode(words ...string) (protocol.Reply, bool) {
	for _, node := range a.bed.running() {
		if r, o := a.bed.request(node, words...); o == done {
			return r, true
		}
	}
	return protocol.Reply{}, false
}
