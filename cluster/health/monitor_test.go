package health

import (
	"strconv"
	"testing"
	"time"
)

const step = 100 * time.Millisecond

// model is three monitors that exchange reports in every step.
type model struct {
	now   time.Duration
	nodes [3]Monitor
	disks [3]Disk
	down  [3]bool
	// roundTrip returns the time in which to answers a probe of from. The default is 1 ms.
	roundTrip func(from, to int) time.Duration
}

// run calls each, if it is set, before every step.
func (c *model) run(d time.Duration, each func()) {
	for end := c.now + d; c.now < end; {
		if c.now += step; each != nil {
			each()
		}
		for from := range c.nodes {
			if !c.down[from] {
				c.nodes[from].Assess(c.now, c.disks[from])
				c.probe(from, (from+1)%3)
				c.probe(from, (from+2)%3)
			}
		}
	}
}

func (c *model) probe(from, to int) {
	if c.down[to] {
		c.nodes[from].Unanswered(strconv.Itoa(to))
		return
	}
	trip := time.Millisecond
	if c.roundTrip != nil {
		trip = max(trip, c.roundTrip(from, to))
	}
	reply := Report{State: c.nodes[to].State(), View: new(c.nodes[to].View(c.now, strconv.Itoa(from)))}
	c.nodes[from].Answered(c.now, strconv.Itoa(to), reply, trip)
}

func (c *model) stall(nodes ...int) func() {
	return func() {
		for _, i := range nodes {
			c.nodes[i].Stalled(c.now, 80*time.Millisecond)
		}
	}
}

// slowLinks delays the probes for which slow returns true.
func (c *model) slowLinks(slow func(from, to int) bool) {
	c.roundTrip = func(from, to int) time.Duration {
		if slow(from, to) {
			return 90 * time.Millisecond
		}
		return 0
	}
}

func TestOnlyAnOutlierIsDemoted(t *testing.T) {
	touches0 := func(from, to int) bool { return from == 0 || to == 0 }
	hung := Disk{Fault: DiskHung, Suspect: true, HoldsData: true}
	for _, tc := range []struct {
		name    string
		fault   func(c *model) (each func())
		causes  [3]Cause
		demoted bool // node 0; the others never are
	}{
		{"one node stalls", func(c *model) func() { return c.stall(0) }, [3]Cause{Stalls}, true},
		{"all nodes stall", func(c *model) func() { return c.stall(0, 1, 2) }, [3]Cause{Stalls, Stalls, Stalls}, false},
		{"one of two live nodes stalls", func(c *model) func() {
			c.down[2] = true
			c.slowLinks(touches0)
			return c.stall(0)
		}, [3]Cause{Stalls}, true},
		{"one long pause", func(c *model) func() {
			c.nodes[0].Stalled(c.now, time.Minute)
			c.nodes[0].Deposed(c.now)
			return nil
		}, [3]Cause{}, false},
		{"two pauses", func(c *model) func() {
			for range 2 {
				c.run(3*time.Second, nil)
				c.nodes[0].Stalled(c.now, time.Second)
				c.nodes[0].Deposed(c.now)
			}
			return nil
		}, [3]Cause{Stalls}, true},
		{"a node is slightly slower", func(c *model) func() {
			c.run(2500*time.Millisecond, c.stall(0))
			return nil
		}, [3]Cause{Stalls}, false},
		{"a node is slower during its resync", func(c *model) func() {
			c.nodes[0].Busy(c.now)
			c.run(4*time.Second, c.stall(0))
			return nil
		}, [3]Cause{Stalls}, false},
		{"a node is throttled during its resync", func(c *model) func() {
			c.nodes[0].Busy(c.now)
			return c.stall(0)
		}, [3]Cause{Stalls}, true},
		{"one node has a bad network", func(c *model) func() { c.slowLinks(touches0); return nil }, [3]Cause{Network}, true},
		{"an overloaded node replies late", func(c *model) func() {
			c.slowLinks(touches0)
			return func() { c.nodes[0].Overloaded(c.now) }
		}, [3]Cause{Network}, false},
		{"an overloaded node keeps freezing", func(c *model) func() {
			return func() {
				c.stall(0)()
				c.nodes[0].Overloaded(c.now)
				c.nodes[0].Deposed(c.now)
			}
		}, [3]Cause{Stalls}, true},
		{"one link is bad", func(c *model) func() {
			c.slowLinks(func(from, to int) bool { return from+to == 1 })
			return nil
		}, [3]Cause{}, false},
		{"one disk is slow", func(c *model) func() {
			return func() { c.nodes[0].DiskBusy(c.now, 300*time.Millisecond, step) }
		}, [3]Cause{DiskSlow}, true},
		{"one node keeps losing elections", func(c *model) func() {
			lose := func() { c.nodes[0].Deposed(c.now) }
			c.run(5*time.Second, lose)
			return lose
		}, [3]Cause{LostLeadership}, true},
		{"one disk hangs", func(c *model) func() { c.disks[0] = hung; return nil }, [3]Cause{DiskHung}, true},
		{"a disk without data hangs", func(c *model) func() {
			c.disks[0] = Disk{Fault: DiskHung, Suspect: true}
			return nil
		}, [3]Cause{DiskHung}, false},
		{"all disks hang", func(c *model) func() {
			c.disks = [3]Disk{{Suspect: true}, {Suspect: true}, {Suspect: true}}
			c.run(time.Second, nil)
			c.disks = [3]Disk{hung, hung, hung}
			return nil
		}, [3]Cause{DiskHung, DiskHung, DiskHung}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := new(model)
			c.run(time.Second, nil)
			c.run(7*time.Second, tc.fault(c))
			for i := range c.nodes {
				s := c.nodes[i].State()
				if demoted := i == 0 && tc.demoted; s.Cause != tc.causes[i] || s.Demoted != demoted {
					t.Errorf("node %d has %+v, want cause %q and demoted %t", i, s, tc.causes[i], demoted)
				}
			}
		})
	}
}

func TestADistantNodeIsNotSlow(t *testing.T) {
	c := new(model)
	c.slowLinks(func(from, to int) bool { return from == 0 || to == 0 })
	c.run(time.Minute, nil)
	if s := c.nodes[0].State(); !s.Normal() {
		t.Errorf("the state is %+v", s)
	}
}

func TestProbationDoublesWithEachRelapse(t *testing.T) {
	c := new(model)
	probation := func() time.Duration {
		c.disks[0] = Disk{Fault: DiskError, Suspect: true, HoldsData: true}
		c.run(time.Second, nil)
		c.disks[0] = Disk{}
		recovered := c.now
		for c.nodes[0].State().Demoted && c.now-recovered < time.Hour {
			c.run(step, nil)
		}
		return c.now - recovered
	}
	for _, seconds := range []time.Duration{10, 20, 40, 80, 160, 320, 600, 600} {
		if got := probation(); got != seconds*time.Second {
			t.Fatalf("the probation is %s, want %s", got, seconds*time.Second)
		}
	}
	c.run(maxProbation, nil)
	if got := probation(); got != minProbation {
		t.Errorf("after a long healthy time the probation is %s, want %s", got, minProbation)
	}
}

func TestProbationEndsWhenAnotherNodeIsWorse(t *testing.T) {
	c := new(model)
	c.disks[0] = Disk{Fault: DiskError, Suspect: true, HoldsData: true}
	c.run(time.Second, nil)
	c.disks[0] = Disk{}
	c.run(4*time.Second, c.stall(1))
	if recovered, slow := c.nodes[0].State(), c.nodes[1].State(); recovered.Demoted || !slow.Demoted {
		t.Errorf("the recovered node has %+v and the slow node has %+v", recovered, slow)
	}
}

func TestLastingRouteChangeBecomesTheBaseline(t *testing.T) {
	c := new(model)
	c.run(time.Second, nil)
	c.slowLinks(func(from, to int) bool { return from == 0 || to == 0 })
	if c.run(baselinePeriod, nil); !c.nodes[0].State().Demoted {
		t.Fatal("the node is not demoted after one period")
	}
	if c.run(baselinePeriod+Window+minProbation, nil); !c.nodes[0].State().Normal() {
		t.Errorf("after two periods, the state is %+v", c.nodes[0].State())
	}
}

func TestEveryNodeBlamesTheOneWhoseLinksAreSlow(t *testing.T) {
	var c model
	c.run(time.Second, nil)
	c.roundTrip = func(from, to int) time.Duration {
		if from == 0 || to == 0 {
			return 200 * time.Millisecond
		}
		return 0
	}
	c.run(step, nil) // too short for any report

	for i, ids := range [][2]string{{"", "1"}, {"0", "2"}, {"0", ""}} {
		if bad, good := c.nodes[i].Blame(c.now, ids[0]), c.nodes[i].Blame(c.now, ids[1]); bad == 0 || good != 0 {
			t.Errorf("node %d blames the slow node for %s, and another for %s", i, bad, good)
		}
	}
}
