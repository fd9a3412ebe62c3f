package clock

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

const (
	epoch = 1_800_000_000 * time.Second
	day   = 24 * time.Hour
	tick  = 250 * time.Millisecond
)

// machine is a simulated node.
type machine struct {
	tracker
	wall  time.Duration // how far its wall clock is ahead of the true time
	mono  time.Duration
	drift time.Duration // added to both its clocks in every tick
	down  bool
	steps int
}

// world runs trackers that exchange readings in every tick.
type world struct {
	t        *testing.T
	rand     *rand.Rand
	now      time.Duration // the true time
	delay    time.Duration // the longest time that a request or a reply takes
	machines []*machine
}

func newWorld(t *testing.T, seed uint64, walls ...time.Duration) *world {
	w := &world{t: t, rand: rand.New(rand.NewPCG(seed, 0)), now: epoch, delay: time.Millisecond}
	for i, wall := range walls {
		w.machines = append(w.machines, &machine{wall: wall})
		w.restart(i)
	}
	return w
}

func (w *world) restart(i int) {
	m := w.machines[i]
	m.mono, m.down = time.Hour, false
	m.tracker = tracker{line: line{from: m.mono, at: w.now + m.wall}}
}

func (w *world) error(m *machine) time.Duration { return m.line.time(m.mono) - w.now }

// run advances the world, and calls check for every running machine whose time is established.
func (w *world) run(d time.Duration, check func(*machine)) {
	q := Quorum{Majority: len(w.machines)/2 + 1, Fallback: min(len(w.machines), 2)}
	for end := w.now + d; w.now < end; {
		w.now += tick
		for _, m := range w.machines {
			m.mono, m.wall = m.mono+tick+m.drift, m.wall+m.drift
		}
		for _, m := range w.machines {
			if m.down {
				continue
			}
			w.exchange(m)
			before, established := w.error(m), m.status.established
			_, step := m.update(sample{sent: m.mono, received: m.mono, wall: w.now + m.wall}, q)
			if w.error(m) != before+step {
				w.t.Fatalf("the time jumped by %s, but the step is %s", w.error(m)-before, step)
			}
			if established && step != 0 {
				m.steps++
			}
			if check != nil && m.status.established {
				check(m)
			}
		}
	}
}

func (w *world) exchange(m *machine) {
	for i, peer := range w.machines {
		if peer == m || peer.down {
			continue
		}
		there, back := time.Duration(w.rand.Int64N(int64(w.delay))), time.Duration(w.rand.Int64N(int64(w.delay)))
		m.observe(fmt.Sprint(i), sample{
			sent: m.mono - there - back, received: m.mono,
			wall: w.now + peer.wall - back, time: w.now + w.error(peer) - back, established: peer.status.established,
		})
	}
}

// within returns a check that a machine's time is at most limit from the true time plus ahead.
func (w *world) within(ahead, limit time.Duration) func(*machine) {
	return func(m *machine) {
		if (w.error(m) - ahead).Abs() > limit {
			w.t.Fatalf("a node's time is ahead by %s, want %s; its wall clock is ahead by %s", w.error(m), ahead, m.wall)
		}
	}
}

func (w *world) expect(conditions ...Condition) {
	w.t.Helper()
	for i, want := range conditions {
		if m := w.machines[i]; !m.down && m.status.Condition() != want {
			w.t.Fatalf("node %d is %s, want %s", i, m.status.Condition(), want)
		}
	}
}

func (w *world) randomStep() time.Duration {
	size := []time.Duration{time.Second, time.Minute, 3650 * day}[w.rand.IntN(3)]
	return time.Duration(w.rand.Int64N(int64(2*size))) - size
}

func TestAMinorityOfWrongClocksMovesNoTime(t *testing.T) {
	for seed := range uint64(200) {
		n := 3 + 2*int(seed%2)
		w := newWorld(t, seed, make([]time.Duration, n)...)
		wrong := w.machines[:n/2]
		for range 10 {
			step := w.randomStep()
			for _, m := range wrong {
				m.wall = step
			}
			if i := w.rand.IntN(2 * n); i < n {
				w.restart(i)
			}
			w.run(time.Duration(1+w.rand.IntN(12))*time.Second, w.within(0, 5*time.Millisecond))
			for _, m := range w.machines {
				if c := m.status.Condition(); m.wall == 0 && c != OK || m.wall.Abs() > Bound+5*time.Millisecond && c != Off {
					t.Fatalf("seed %d: a wall clock that is ahead by %s is %s", seed, m.wall, c)
				}
			}
		}
	}
}

func TestAMajorityStepIsFollowedOnceAfterTheDelay(t *testing.T) {
	for seed := range uint64(100) {
		n := 1 + int(seed%5)
		w := newWorld(t, seed, make([]time.Duration, n)...)
		w.run(time.Second, nil)
		step := w.randomStep()
		if step.Abs() < 2*Bound {
			continue
		}
		for _, m := range w.machines[:n/2+1] {
			m.wall = step
		}
		w.run(stepDelay, w.within(0, 0))
		w.run(time.Second, nil)
		w.run(10*time.Second, w.within(step, 5*time.Millisecond))
		for _, m := range w.machines {
			if m.steps != 1 || !m.status.Settled {
				t.Fatalf("seed %d: %d steps, status %+v", seed, m.steps, m.status)
			}
		}
	}
}

func TestAShortExcursionOfAllClocksIsIgnored(t *testing.T) {
	w := newWorld(t, 1, 0)
	w.run(time.Second, nil)
	for _, wall := range []time.Duration{day, 0, day, -day, 0} {
		w.machines[0].wall = wall
		w.run(stepDelay-time.Second, w.within(0, 0))
	}
}

func TestSmallCorrectionsAreSlewed(t *testing.T) {
	w := newWorld(t, 1, 0)
	w.run(time.Second, nil)
	m := w.machines[0]
	m.wall = -400 * time.Millisecond
	last := m.line.time(m.mono)
	w.run(5*time.Second, func(m *machine) {
		now := m.line.time(m.mono)
		if now-last < tick-tick/slewDivisor {
			t.Fatalf("the time advanced by %s in %s", now-last, tick)
		}
		last = now
	})
	w.within(m.wall, 0)(m)
}

func TestADriftingNodeKeepsTheMajoritysTime(t *testing.T) {
	for _, drift := range []time.Duration{tick / 10000, tick / 100, -tick / 12} {
		w := newWorld(t, 1, 0, 0, 0)
		w.machines[2].drift = drift
		w.run(10*time.Minute, w.within(0, 30*time.Millisecond))
		if off := w.machines[2].wall.Abs() > Bound; off {
			w.expect(OK, OK, Off)
		} else {
			w.expect(OK, OK, OK)
		}
	}
}

func TestOfTwoClocksTheOneThatHasNotSteppedIsRight(t *testing.T) {
	for _, step := range []time.Duration{day, -day} {
		w := newWorld(t, 1, 0, 0, 0)
		w.run(time.Second, nil)
		w.machines[2].down = true
		w.run(10*time.Second, nil)
		w.machines[1].wall = step
		w.run(time.Minute, w.within(0, 0))
		w.expect(OK, Off)
		for i := range 2 { // a restarted node takes the time of the running one
			w.restart(i)
			w.run(time.Minute, w.within(0, 5*time.Millisecond))
			w.expect(OK, Off)
		}
	}
}

func TestTwoDriftingClocksAreDisputed(t *testing.T) {
	w := newWorld(t, 1, 0, 0)
	w.machines[1].drift = tick / 100
	w.run(10*time.Minute, nil)
	w.expect(Disputed, Disputed)
}

func TestASteppedClockLosesADispute(t *testing.T) {
	w := newWorld(t, 1, 0, 0)
	w.machines[1].drift = tick / 100
	w.run(10*time.Minute, nil)
	w.machines[1].drift, w.machines[1].wall = 0, day
	w.run(time.Second, nil)
	w.run(time.Minute, w.within(0, 5*time.Millisecond))
	w.expect(OK, Off)
}

func TestAFullRestartWaitsForAgreement(t *testing.T) {
	w := newWorld(t, 1, 0, day, 0)
	w.machines[2].down = true
	w.run(time.Minute, nil)
	w.expect(Unchecked, Unchecked)
	w.restart(2)
	w.run(tick, w.within(0, 5*time.Millisecond))
	w.expect(OK, Off, OK)
}

func TestTwoAgreeingClocksSufficeToStartButNotToStep(t *testing.T) {
	w := newWorld(t, 1, 0, 0, 0, 0, 0)
	for _, m := range w.machines[2:] {
		m.down = true
	}
	w.run(majorityWait+tick, nil)
	w.expect(OK, OK)
	w.machines[0].wall, w.machines[1].wall = day, day
	w.run(time.Minute, w.within(0, 0))
	w.expect(Off, Off)
}

func TestAnIsolatedNodeIsUncheckedAndCatchesUpWithAStep(t *testing.T) {
	w := newWorld(t, 1, 0, 0, 0)
	w.run(time.Second, nil)
	isolated := w.machines[2]
	isolated.down = true
	w.machines[0].wall, w.machines[1].wall = -day, -day
	w.run(time.Minute, nil)
	if s, _ := isolated.update(sample{sent: isolated.mono, received: isolated.mono, wall: w.now}, Quorum{2, 2}); s.Condition() != Unchecked {
		t.Fatalf("the isolated node is %s", s.Condition())
	}
	isolated.down = false
	w.run(tick, w.within(-day, 5*time.Millisecond))
}

func TestSlowRepliesCheckClocksAndMoveNoTime(t *testing.T) {
	for seed := range uint64(50) {
		w := newWorld(t, seed, 0, 0, time.Hour)
		w.delay = 3 * time.Second
		w.run(time.Minute, func(m *machine) {
			if m.wall == 0 {
				w.within(0, 0)(m)
			}
		})
		w.expect(OK, OK, Off)
	}
}

func TestAForwardStepShiftsDeadlinesOnlyToUndoABackwardOne(t *testing.T) {
	var s Setback
	for _, c := range []struct{ step, want int64 }{{5000, 0}, {-3000, -3000}, {1000, 1000}, {9000, 2000}, {1000, 0}} {
		got := s.Shift(c.step)
		if s.Record(got); got != c.want {
			t.Errorf("a step of %d shifts by %d, want %d", c.step, got, c.want)
		}
	}
	s.Record(-1000)
	s.last = s.last.Add(-2 * setbackMemory)
	if got := s.Shift(1000); got != 0 {
		t.Errorf("a step long after the setback shifts by %d", got)
	}
}

func TestWritesWaitUntilAForwardJumpIsJudged(t *testing.T) {
	for name, jump := range map[string]func(*world) (ahead time.Duration){
		"minority":                   func(w *world) time.Duration { w.machines[0].wall = day; return 0 },
		"majority":                   func(w *world) time.Duration { w.machines[0].wall, w.machines[1].wall = day, day; return day },
		"all resume from suspension": func(w *world) time.Duration { w.now += day; return 0 },
		"one resumes from suspension": func(w *world) time.Duration {
			w.now += day
			w.machines[1].mono += day
			w.machines[2].mono += day
			return 0
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, 0, 0, 0)
			w.run(time.Second, nil)
			ahead := jump(w)
			waits := func(m *machine) bool {
				offset, judged := m.wall-w.error(m), m.judgedOffsets()
				return offset < judged.lo || offset > judged.hi
			}
			w.run(3*tick, func(m *machine) {
				if !waits(m) { // new TTLs count from the final time
					w.within(ahead-m.line.lead, 5*time.Millisecond)(m)
				}
			})
			for i, m := range w.machines {
				if waits(m) {
					t.Errorf("writes still wait on node %d", i)
				}
			}
		})
	}
}
