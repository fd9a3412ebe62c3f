package ops

import (
	"errors"
	"fmt"
	"math"
	"sync"

	"github.com/cachedserver/cached/cmd/apptier/internal/picture"
)

// backlog returns the waiting jobs of all regions, or NaN if no queue has answered.
func (t tierSample) backlog() float64 {
	waiting, known := 0, false
	for _, j := range t.jobs {
		if j != nil {
			waiting, known = waiting+j.Backlog().Waiting, true
		}
	}
	if !known {
		return math.NaN()
	}
	return float64(waiting)
}

// workerCharts draws the backlog and the number of workers.
func (s *Server) workerCharts() (backlog, workers string) {
	var waiting, running []float64
	for _, sm := range s.samples {
		jobs, count := sm.tiers.backlog(), float64(sm.tiers.workers)
		if !sm.tiers.hasWorkers {
			jobs, count = math.NaN(), math.NaN()
		}
		waiting, running = append(waiting, jobs), append(running, count)
	}

	const hint = "This chart appears when the site has workers."
	top := (s.stack.WorkerLimits().Max*s.stack.Regions() + horizontalLines - 1) / horizontalLines * horizontalLines
	return chart{lines: []line{{"database", waiting}}, filled: true, hint: hint}.svg(),
		chart{top: float64(top), lines: []line{{"cache", running}}, filled: true, hint: hint}.svg()
}

// workersTile shows the current values of both charts.
func (s *Server) workersTile(t tierSample) tile {
	limits, waiting := s.stack.WorkerLimits(), "the queue is unavailable"
	if !math.IsNaN(t.backlog()) {
		waiting = fmt.Sprintf("%.0f jobs waiting", t.backlog())
	}
	return tile{"Workers", fmt.Sprint(t.workers), fmt.Sprintf("%s; %d to %d workers per region", waiting, limits.Min, limits.Max), ""}
}

// A burst is sent by several photographers, because each may upload only shop.UploadsAMinute pictures.
const burstPhotographers, burstPictures = 4, 10

// burst uploads pictures faster than the workers can process them.
func (s *Server) burst() error {
	if len(s.stack.Workers()) == 0 {
		return errors.New("the site has no workers yet")
	}
	jpeg, err := picture.JPEG("dunes", 1, 1200, 800)
	if err != nil {
		return err
	}

	s.note("started", fmt.Sprint("a burst of ", burstPhotographers*burstPictures, " uploads"))
	s.work.Go(func() {
		var senders sync.WaitGroup
		for range burstPhotographers {
			senders.Go(func() {
				b, err := s.photographer(s.ctx)
				for i := 0; i < burstPictures && err == nil; i++ {
					_, err = b.SendPicture(s.ctx, "Drifting Sand", "Texel", jpeg)
				}
				if err != nil && s.ctx.Err() == nil {
					s.log.Warn("a simulated photo upload failed", "err", err)
				}
			})
		}
		senders.Wait()
	})
	return nil
}
