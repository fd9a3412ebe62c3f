package autoscale

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

var limits = Limits{Min: 2, Max: 8, DownAfter: 30 * time.Second}

func TestDecisions(t *testing.T) {
	start := time.Unix(1000, 0)
	c, workers := New(limits, start), 0
	for _, step := range []struct {
		why    string
		second int
		Backlog
		want int
	}{
		{"an idle queue gets the minimum", 0, Backlog{}, 2},
		{"a few young jobs need nothing", 1, Backlog{Waiting: 3, Busy: 2, Oldest: time.Second}, 2},
		{"an old job adds one worker", 2, Backlog{Waiting: 1, Busy: 2, Oldest: 6 * time.Second}, 3},
		{"that worker gets time to start", 3, Backlog{Waiting: 40, Busy: 2}, 3},
		{"a long queue adds many, up to the maximum", 4, Backlog{Waiting: 400, Busy: 3}, 8},
		{"an empty queue removes none at first", 33, Backlog{Busy: 5}, 8},
		{"those that the period has needed stay", 34, Backlog{}, 5},
		{"a moment without spare workers restarts the period", 60, Backlog{Busy: 5}, 5},
		{"a slow job alone adds nothing", 89, Backlog{Busy: 1, Oldest: time.Minute}, 5},
		{"the minimum stays", 90, Backlog{}, 2},
	} {
		workers = c.Decide(start.Add(time.Duration(step.second)*time.Second), workers, step.Backlog)
		if workers != step.want {
			t.Fatalf("%s: got %d workers, want %d", step.why, workers, step.want)
		}
	}
}

// simulate returns how often the number of workers falls in ten minutes, and the longest wait of a job. Each job takes
// a second, and arrivals returns the new jobs of a tick.
func simulate(arrivals func(tick int) int) (removals int, longest time.Duration) {
	const tick = 100 * time.Millisecond
	now := time.Unix(1000, 0)
	c, workers := New(limits, now), limits.Min
	var waiting, running []time.Time // when they arrived; when they end
	for i := range int(10 * time.Minute / tick) {
		now = now.Add(tick)
		waiting = append(waiting, slices.Repeat([]time.Time{now}, arrivals(i))...)
		running = slices.DeleteFunc(running, func(end time.Time) bool { return !end.After(now) })
		for len(running) < workers && len(waiting) > 0 {
			longest = max(longest, now.Sub(waiting[0]))
			waiting, running = waiting[1:], append(running, now.Add(time.Second))
		}

		if i%5 == 0 {
			b := Backlog{Waiting: len(waiting), Busy: len(running)}
			if len(waiting) > 0 {
				b.Oldest = now.Sub(waiting[0])
			}
			wanted := c.Decide(now, workers, b)
			if wanted < workers {
				removals++
			}
			workers = wanted
		}
	}
	return removals, longest
}

func TestAConstantLoadDoesNotFlap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	when := func(arrives bool, jobs int) int {
		if arrives {
			return jobs
		}
		return 0
	}
	for name, arrivals := range map[string]func(int) int{
		"even":               func(i int) int { return when(i%3 == 0, 1) },
		"random":             func(int) int { return when(random.IntN(3) == 0, 1) },
		"a burst every 20 s": func(i int) int { return when(i%200 == 0, 30) },
	} {
		if removals, longest := simulate(arrivals); removals > 2 || longest > 2*maxAge {
			t.Errorf("%s: workers were removed %d times, and a job waited for %s", name, removals, longest)
		}
	}
}
