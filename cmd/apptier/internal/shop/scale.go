package shop

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/autoscale"
)

// One web server per region decides how many workers the region needs, and stores that number in the cache. A
// supervisor (package stack) reads it, and starts or stops the processes.

const scaleEvery = 500 * time.Millisecond

// WantedWorkersKey returns the key that holds the number of workers.
func WantedWorkersKey(space string) string { return space + "workers:wanted" }

// WantedWorkers returns the latest decision of ScaleWorkers, or 0 if there is none.
func WantedWorkers(ctx context.Context, c *client.Client, space string) (int, error) {
	b, err := c.Get(ctx, WantedWorkersKey(space))
	if errors.Is(err, client.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(b))
}

// ScaleWorkers adjusts the number of workers to the backlog until ctx ends. Every web server calls it. The lock lets
// only one decide, because two controllers with different histories would undo each other's decisions.
func (s *Shop) ScaleWorkers(ctx context.Context, limits autoscale.Limits) {
	if s.state == nil || limits.Max == 0 {
		return
	}

	s.lead(ctx, "autoscaler", func(ctx context.Context) {
		controller := autoscale.New(limits, time.Now())
		each(ctx, scaleEvery, func() {
			if err := s.scale(ctx, controller); err != nil && ctx.Err() == nil {
				s.log.Warn("cannot scale the workers; will retry", "err", err)
			}
		})
	})
}

func (s *Shop) scale(ctx context.Context, controller *autoscale.Controller) error {
	// The previous decision may have been made by another web server.
	current, err := WantedWorkers(ctx, s.state, s.space)
	if err != nil {
		return err
	}
	jobs, err := s.Jobs(ctx)
	if err != nil {
		return err
	}

	backlog := jobs.Backlog()
	wanted := controller.Decide(time.Now(), current, backlog)
	if wanted == current {
		return nil
	}

	s.log.Info("scaling the workers", "from", current, "to", wanted, "waiting", backlog.Waiting, "oldest", backlog.Oldest.String())
	return s.state.Set(ctx, WantedWorkersKey(s.space), []byte(strconv.Itoa(wanted)), 0)
}

// Backlog sums up both queues. Jobs that wait for a retry do not count, because more workers would not help them.
func (j Jobs) Backlog() autoscale.Backlog {
	busy := func(s client.QueueStats, p client.QueuePolicy) int {
		return (int(s.Running) + p.Workers - 1) / p.Workers
	}
	return autoscale.Backlog{
		Waiting: int(j.Uploads.Waiting + j.Renditions.Waiting),
		Busy:    max(busy(j.Uploads, uploadJobs), busy(j.Renditions, renditionJobs)),
		Oldest:  max(j.Uploads.Oldest, j.Renditions.Oldest),
	}
}
