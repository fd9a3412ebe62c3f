package stack

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/access"
	"github.com/cachedserver/cached/cmd/apptier/internal/autoscale"
	"github.com/cachedserver/cached/cmd/apptier/internal/shop"
)

// The stack is the supervisor of the workers: it runs as many as a region's web servers have asked for.

const superviseEvery = 500 * time.Millisecond

// DefaultWorkers returns the limits that apply to each region unless Options.Workers is set.
func DefaultWorkers() autoscale.Limits {
	return autoscale.Limits{Min: 2, Max: 6, DownAfter: 30 * time.Second}
}

// WorkerLimits returns the limits of each region.
func (s *Stack) WorkerLimits() autoscale.Limits { return s.options.Workers }

// ActiveWorkers returns a region's workers, except those that are being removed.
func (s *Stack) ActiveWorkers(region int) []*Process {
	return slices.DeleteFunc(s.In(region, roleWorker), (*Process).Retired)
}

// startWorkers starts the first workers of a region, and their supervisor.
func (s *Stack) startWorkers(region int) error {
	if len(s.In(region, roleWorker)) > 0 {
		return nil
	}
	if err := s.resizeWorkers(region, s.options.Workers.Min); err != nil {
		return err
	}

	c, err := s.Dial(s.life, region, access.Ops, client.WithLazyDial(), client.WithName("supervisor"), client.WithLogger(s.log),
		client.WithTimeouts(superviseEvery, time.Second))
	if err != nil {
		return err
	}
	s.background.Go(func() {
		defer c.Close()
		s.supervise(c, region)
	})
	return nil
}

func (s *Stack) supervise(c *client.Client, region int) {
	for {
		select {
		case <-s.life.Done():
			return
		case <-time.After(superviseEvery):
		}

		// While the cache is down, or the whole region, the workers stay as they are.
		wanted, err := shop.WantedWorkers(s.life, c, s.Space())
		if err != nil || wanted == 0 || !slices.ContainsFunc(s.In(region, roleWeb), (*Process).Running) {
			continue
		}
		if err := s.resizeWorkers(region, s.options.Workers.Clamp(wanted)); err != nil && s.life.Err() == nil {
			s.log.Warn("cannot start a worker; will retry", "region", region, "err", err)
		}
	}
}

// resizeWorkers adds or removes workers. One that has been killed counts, so that it stays down until it is started.
func (s *Stack) resizeWorkers(region, count int) error {
	s.resizing.Lock()
	defer s.resizing.Unlock()

	active := s.ActiveWorkers(region)
	for len(active) > count {
		i := slices.IndexFunc(active, func(p *Process) bool { return !p.Running() })
		if i < 0 {
			i = len(active) - 1
		}
		s.RemoveWorker(active[i])
		active = slices.Delete(active, i, i+1)
	}

	for range count - len(active) {
		if err := s.add(region, roleWorker, workerPort, s.workerArgs); err != nil {
			return err
		}
	}
	return nil
}

func (s *Stack) workerArgs(region int, name, addr string) []string {
	return append(s.DataFlags(region), "--listen", addr, "--name", name, "--faults="+strconv.FormatBool(s.options.Faults))
}

// RemoveWorker stops a worker in the background. The worker takes no new jobs, and finishes those that it has.
func (s *Stack) RemoveWorker(p *Process) {
	p.retired.Store(true)
	s.log.Info("removing a worker", "worker", p.Name)

	s.background.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), shop.JobGrace+10*time.Second)
		defer cancel()
		if err := p.Stop(ctx); err != nil {
			s.log.Warn("cannot stop a worker cleanly", "err", err)
		}
		s.forget(p)
	})
}
