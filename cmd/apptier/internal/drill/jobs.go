package drill

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/access"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
)

// checkUploads waits for the workers, and checks that each accepted upload has become one photo.
func (r *run) checkUploads(accepted int64) error {
	db, err := database.Open(r.ctx, database.Options{File: r.stack.DB})
	if err != nil {
		return err
	}
	defer db.Close()
	if err := r.awaitJobs(db, accepted); err != nil {
		return err
	}
	photos, uploads, err := db.Published(r.ctx)
	if err != nil {
		return err
	}
	r.hold("uploads published", uploads, strconv.FormatInt(accepted, 10), uploads == accepted)
	r.hold("uploads published twice", photos-uploads, "0", photos == uploads)
	return nil
}

// withNumberedJobs runs scenario under a stream of jobs that exist only in the cache, and checks that
// every accepted job runs. Uploads cannot show that, because workers restore lost ones from the database.
func (r *run) withNumberedJobs(scenario func() error) error {
	c, err := r.stack.Dial(r.ctx, 1, access.Worker, client.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return err
	}
	defer c.Close()
	q := client.NewQueue(c, r.stack.Space()+"numbered", client.JSON[int](), client.QueuePolicy{Workers: 32, LockTTL: 3 * time.Second})

	var consumer sync.WaitGroup
	defer consumer.Wait()
	ctx, stop := context.WithCancelCause(r.ctx)
	defer stop(nil)
	var handled sync.Map
	consumer.Go(func() {
		stop(q.Work(ctx, func(ctx context.Context, j client.Job[int]) error {
			sleep(ctx, 200*time.Millisecond) // keeps some jobs in flight at all times
			handled.Store(j.Value, true)
			return nil
		}))
	})

	var accepted []int
	err = repeatDuring(scenario, func(n int) error {
		if _, err := q.Put(ctx, n); err == nil { // Put fails while the cache is unreachable
			accepted = append(accepted, n)
		}
		sleep(ctx, 25*time.Millisecond)
		return context.Cause(ctx)
	})
	if err != nil {
		return err
	}
	for ; ctx.Err() == nil; sleep(ctx, 100*time.Millisecond) {
		if s, err := q.Stats(ctx); err == nil && s.Waiting+s.Running+s.Delayed == 0 {
			break
		}
	}
	if err := context.Cause(ctx); err != nil {
		return fmt.Errorf("the queue of numbered jobs did not drain: %w", err)
	}
	lost := 0
	for _, n := range accepted {
		if _, ok := handled.Load(n); !ok {
			lost++
		}
	}
	r.hold("numbered jobs accepted", len(accepted), "at least 1", len(accepted) > 0)
	r.hold("numbered jobs lost", lost, "0", lost == 0)
	return nil
}

// repeatDuring runs scenario, and meanwhile calls step until it fails or scenario has returned.
// It waits for both.
func repeatDuring(scenario func() error, step func(turn int) error) (err error) {
	done := make(chan error, 1)
	go func() { done <- scenario() }()
	for turn := 0; err == nil && len(done) == 0; turn++ {
		err = step(turn)
	}
	if failed := <-done; failed != nil {
		return failed
	}
	return err
}
