package shop

import (
	"context"
	"sync"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/request"
	"github.com/cachedserver/cached/internal/errtext"
)

// How the two queues are worked on. They are two, so that who waits for a missing picture does not wait for all
// that was uploaded. A worker decodes one upload at a time: that may take 300 MB.
var (
	renditionJobs = client.QueuePolicy{Workers: 2, LockTTL: 3 * time.Second, Grace: JobGrace}
	uploadJobs    = client.QueuePolicy{Workers: 1, LockTTL: 3 * time.Second, Grace: JobGrace}
)

// JobGrace is how long a stopping worker may take to finish its jobs.
const JobGrace = time.Minute

// A worker says so often that it lives, and counts as alive for so long after.
const (
	aliveEvery = time.Second
	aliveFor   = 3 * time.Second
)

// HasWorkers tells whether a worker lives. It is false while the cache, and with it the queues, is away.
func (s *Shop) HasWorkers(ctx context.Context) bool {
	if s.client == nil {
		return false
	}
	_, err := s.state.Get(ctx, s.workers)
	return err == nil
}

// Jobs are the figures of both queues.
type Jobs struct{ Uploads, Renditions client.QueueStats }

// Jobs asks the cache for them.
func (s *Shop) Jobs(ctx context.Context) (j Jobs, err error) {
	if s.client == nil {
		return j, nil
	}
	if j.Uploads, err = s.uploads.Stats(ctx); err == nil {
		j.Renditions, err = s.renditions.Stats(ctx)
	}
	return j, err
}

// Work does the jobs of both queues until ctx ends.
func (s *Shop) Work(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var wg sync.WaitGroup
	errs := make(chan error, 2)
	wg.Go(func() { s.keepAlive(ctx) })
	wg.Go(func() { s.lead(ctx, "sweeper", s.keepSwept) })
	wg.Go(func() { defer stop(); errs <- s.renditions.Work(ctx, s.doRendition) })
	wg.Go(func() { defer stop(); errs <- s.uploads.Work(ctx, s.doUpload) })
	wg.Wait()
	return errtext.Join(<-errs, <-errs)
}

func (s *Shop) doRendition(ctx context.Context, j client.Job[renditionJob]) error {
	return s.do(ctx, "renditions", j.Value.Request, func(ctx context.Context) error { return s.makeRendition(ctx, j.Value) })
}

func (s *Shop) doUpload(ctx context.Context, j client.Job[uploadJob]) error {
	return s.do(ctx, "uploads", j.Value.Request, func(ctx context.Context) error { return s.publish(ctx, j.Value.Upload) })
}

// do runs a job for the request that wants it. One that fails is tried again: a replica of the database may not have
// the upload's row yet.
func (s *Shop) do(ctx context.Context, queue, id string, run func(context.Context) error) error {
	ctx = request.With(ctx, id)
	s.log.InfoContext(ctx, "job started", "queue", queue)
	began := time.Now()
	err := run(ctx)
	if err != nil {
		s.log.WarnContext(ctx, "job failed", "queue", queue, "err", err)
	}
	if s.JobDone != nil {
		s.JobDone(queue, time.Since(began), err)
	}
	return err
}

func (s *Shop) makeRendition(ctx context.Context, j renditionJob) error {
	p, err := s.Photo(ctx, j.Photo)
	if err != nil {
		return err
	}
	r := rendition{p, j.Size}
	if _, err := s.files.Get(ctx, r.file()); err == nil {
		return nil // two web servers missed it
	}
	if _, err := s.render(ctx, r); err != nil {
		return err
	}
	s.log.InfoContext(ctx, "image rendered", "photo", p.ID, "size", r.size)
	return nil
}

func (s *Shop) keepAlive(ctx context.Context) {
	each(ctx, aliveEvery, func() {
		if err := s.state.Set(client.Idempotent(ctx), s.workers, []byte("alive"), aliveFor); err != nil && ctx.Err() == nil {
			s.log.Warn("cannot write this worker's heartbeat to the cache; will retry", "err", err)
		}
	})
}

// each runs f now and after each pause, until ctx ends.
func each(ctx context.Context, pause time.Duration, f func()) {
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for {
		f()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// How often uploads without a job are looked for, and how long one has waited at least.
const (
	sweepEvery = 5 * time.Second
	sweepAfter = 5 * time.Second
)

func (s *Shop) keepSwept(ctx context.Context) {
	each(ctx, sweepEvery, func() {
		if err := s.sweep(ctx, sweepAfter); err != nil && ctx.Err() == nil {
			s.log.Warn("cannot requeue unprocessed uploads; will retry", "err", err)
		}
	})
}

// sweep puts jobs into the queue for uploads of some age that have none: it was evicted, or lost with the cache, or is in the queue of
// a region that is away. Only an empty queue says so. One worker per region sweeps. Two regions may make
// two jobs of one ID, which have one effect.
func (s *Shop) sweep(ctx context.Context, age time.Duration) error {
	if err := s.giveUp(ctx); err != nil {
		return err
	}
	q, err := s.uploads.Stats(ctx)
	if err != nil || q.Waiting+q.Running+q.Delayed > 0 {
		return err
	}
	ids, err := s.db.WaitingUploads(ctx, age)
	if err != nil {
		return err
	}
	for _, id := range ids {
		if _, err := s.uploads.Put(ctx, uploadJob{Upload: id}, client.JobID(id)); err != nil {
			return err
		}
		s.log.Info("an upload was missing from the job queue; added it to the queue", "upload", id)
	}
	return nil
}

// giveUp tells the photographers of dead letters.
func (s *Shop) giveUp(ctx context.Context) error {
	for d, err := range s.uploads.Dead(ctx) {
		if err == nil {
			err = s.db.FailUpload(ctx, d.Value.Upload, "The picture could not be processed after several attempts.")
		}
		if err == nil {
			err = s.uploads.Discard(ctx, d)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
