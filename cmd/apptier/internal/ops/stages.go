package ops

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// durations counts how long pages took, in steps of a twentieth.
type durations [300]int64

const firstStep, stepGrowth = 50 * time.Microsecond, 1.05

func (d *durations) add(took time.Duration) {
	step := math.Log(float64(max(took, firstStep))/float64(firstStep)) / math.Log(stepGrowth)
	d[min(int(step), len(d)-1)]++
}

// p99 is what 99 of 100 pages did not exceed.
func (d *durations) p99() time.Duration {
	var all, seen int64
	for _, n := range d {
		all += n
	}
	for i, n := range d {
		if seen += n; all > 0 && seen*100 >= all*99 {
			return time.Duration(float64(firstStep) * math.Pow(stepGrowth, float64(i+1)))
		}
	}
	return 0
}

// visits are the pages that visitors asked for in a second, or in several.
type visits struct {
	pages int
	took  durations
}

func (v *visits) join(more visits) {
	v.pages += more.pages
	for i, n := range more.took {
		v.took[i] += n
	}
}

// result is what a stage is like for visitors.
type result struct {
	queries float64 // a page
	pages   float64 // a second
	p99     time.Duration
	failed  int64           // pages, since the stage was begun to be added
	uploads []time.Duration // the longest answer to each photographer
}

// A stage is judged by its last seconds, once the new has been in use for a moment.
const (
	judged  = 20 // samples
	warming = 5
)

// judge notes what the present stage is like. s.mu is held.
func (s *Server) judge() {
	last := s.samples[len(s.samples)-1]
	r := s.results[last.stage]
	r.failed = last.failed - s.failedBefore
	var seen visits
	var asked, queries, seconds float64
	for i := len(s.samples) - 1; i > warming && seconds < judged && s.samples[i-warming].stage == last.stage; i-- {
		between := between(s.samples[i-1], s.samples[i])
		seen.join(s.samples[i].visits)
		asked, queries, seconds = asked+between.pages, queries+between.dbReads, seconds+1
	}
	if seen.pages > 0 && asked > 0 {
		r.queries, r.pages, r.p99 = queries/asked, float64(seen.pages)/seconds, seen.took.p99()
	}
	s.results[last.stage] = r
}

// next adds the stage that follows, unless that is under way. number is the one that the
// page named on the button, so that a second click does not add another.
func (s *Server) next(number string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch next := s.stack.Next(); {
	case s.ctx.Err() != nil:
		return errors.New("the site is shutting down")
	case s.growing:
		return errors.New("a stage is still being added; wait for it to finish")
	case next == 0:
		return errors.New("the site is already at its last stage")
	case number != strconv.Itoa(next):
		return fmt.Errorf("this page is out of date: it requested stage %q, but the next stage is %d. Reload the page", number, next)
	}
	s.growing, s.trouble = true, ""
	if n := len(s.samples); n > 0 {
		s.failedBefore = s.samples[n-1].failed
	}
	s.tell("act", "adding stage %q", stack.Stages()[s.stack.Next()-1].Name)
	s.work.Go(s.grow)
	return nil
}

func (s *Server) grow() {
	ctx, cancel := context.WithTimeout(s.ctx, 2*time.Minute)
	defer cancel()
	began := time.Now()
	err := s.stack.Grow(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.growing = false
	if err != nil {
		s.trouble = err.Error()
		s.tell("bad", "failed to add the stage: %v", err)
		return
	}
	s.tell("good", "stage added in %s: %s", time.Since(began).Round(100*time.Millisecond), stack.Stages()[s.stack.Stage()-1].Name)
}

// step is a stage as it is shown.
type step struct {
	Number                              int
	Name, Class                         string
	Queries, P99, Pages, Upload, Failed string
}

// stages shows the way: what was added last, what each stage was like, and what is next.
func (s *Server) stages() string {
	all, at, next := stack.Stages(), s.stack.Stage(), s.stack.Next()
	var steps []step
	for i, stage := range all {
		st := step{Number: i + 1, Name: stage.Name, Class: "later"}
		if r, known := s.results[i+1]; known {
			st.Class, st.Failed = "done", fmt.Sprint(r.failed)
			if len(r.uploads) > 0 {
				st.Upload = pretty(median(r.uploads))
			}
			if r.pages > 0 {
				st.Queries, st.P99, st.Pages = fmt.Sprintf("%.2f", r.queries), pretty(r.p99), fmt.Sprintf("%.0f", r.pages)
			}
		}
		if i+1 == at {
			st.Class = "now"
		}
		steps = append(steps, st)
	}
	view := map[string]any{"Steps": steps, "At": at, "Of": len(all), "Name": all[at-1].Name, "Adds": all[at-1].Adds, "Growing": s.growing, "Trouble": s.trouble}
	if next > 0 {
		view["Next"], view["NextName"] = next, all[next-1].Name
	}
	return render("stages", view)
}
