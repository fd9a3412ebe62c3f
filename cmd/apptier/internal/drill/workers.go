package drill

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/browser"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/logs"
	"github.com/cachedserver/cached/cmd/apptier/internal/picture"
	"github.com/cachedserver/cached/cmd/apptier/internal/request"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// scaleWorkers sends a burst of uploads, and watches the number of workers rise and fall. In between, it kills the web
// server that decides. Finally, it removes a worker in the middle of a job.
func scaleWorkers(r *run) error {
	limits, uploads := r.stack.WorkerLimits(), max(r.some(120), 24)
	var counts []int // each number of workers, in order
	err := repeatDuring(func() error { return r.uploadBurst(uploads) }, func(int) error {
		counts = slices.Compact(append(counts, len(r.stack.ActiveWorkers(1))))
		sleep(r.ctx, 20*time.Millisecond)
		return r.ctx.Err()
	})
	if err != nil {
		return err
	}

	counts = slices.Compact(append(counts, len(r.stack.ActiveWorkers(1))))
	peak := slices.Index(counts, slices.Max(counts))
	falling := slices.Clone(counts[peak:])
	slices.Reverse(falling)
	r.hold("most workers", counts[peak], strconv.Itoa(limits.Max), counts[peak] == limits.Max)
	r.hold("fewest workers", slices.Min(counts), strconv.Itoa(limits.Min), slices.Min(counts) == limits.Min)
	r.hold("numbers of workers", fmt.Sprint(counts), "one rise and one fall", slices.IsSorted(counts[:peak]) && slices.IsSorted(falling))

	if err := r.removeBusyWorker(); err != nil {
		return err
	}
	return r.checkUploads(int64(uploads) + 1)
}

// uploadBurst returns when the uploads have been processed, and the workers are back at their minimum.
func (r *run) uploadBurst(uploads int) error {
	limits := r.stack.WorkerLimits()
	workers := func(count int) func() bool {
		return func() bool { return len(r.stack.ActiveWorkers(1)) == count }
	}

	// All workers are suspended until the last has been added, so that the backlog does not depend on the machine's speed.
	began, resume := time.Now(), stack.Freeze(r.stack.Workers())
	err := repeatDuring(func() error {
		if err := (&uploader{r: r, jobs: uploads}).send(); err != nil {
			return err
		}
		return r.await("the number of workers to reach its maximum", workers(limits.Max))
	}, func(int) error {
		resume = stack.Freeze(r.stack.Workers())
		sleep(r.ctx, 10*time.Millisecond)
		return nil
	})
	resume()
	if err != nil {
		return err
	}
	r.note("time to reach the maximum", short(time.Since(began)))

	if err := r.killAutoscaler(); err != nil {
		return err
	}
	err = r.await("the number of workers to return to its minimum", workers(limits.Min))
	r.note("time to return to the minimum", short(time.Since(began)))
	return err
}

// killAutoscaler kills the web server that holds the lock. The workers are removed only if the other one takes over.
func (r *run) killAutoscaler() error {
	holders, err := r.logged(logs.Query{Text: "lock=autoscaler"})
	if err != nil {
		return err
	}
	holder := holders[len(holders)-1].Process
	for _, p := range r.stack.Webs() {
		if p.Name == holder {
			p.Kill()
		}
	}
	r.note("web server killed (it held the lock)", holder)
	return nil
}

// removeBusyWorker checks that the worker that has started a slow job also finishes it.
func (r *run) removeBusyWorker() error {
	file, err := picture.JPEG("dunes", 1, 3000, 2000)
	if err != nil {
		return err
	}
	id, err := r.uploadPicture(file)
	if err != nil {
		return err
	}
	started, err := r.logged(logs.Query{Request: id, Text: "job started"})
	if err != nil {
		return err
	}

	removed := time.Now()
	for _, p := range r.stack.Workers() {
		if p.Name == started[0].Process {
			r.stack.RemoveWorker(p)
		}
	}
	published, err := r.logged(logs.Query{Request: id, Text: "upload published"})
	if err != nil {
		return err
	}

	rest := published[0].Time.Sub(removed)
	r.hold("time that the job still needed at the removal", short(rest), "more than 0", rest > 0)
	r.hold("worker that published it", published[0].Process, started[0].Process, published[0].Process == started[0].Process)
	return nil
}

// uploadPicture sends a file, and returns the ID of the request.
func (r *run) uploadPicture(file []byte) (id string, err error) {
	b := browser.New(r.stack.URL(), r.http.Transport)
	if err := b.SignIn(r.ctx, database.HandleOf(0), stack.Password); err != nil {
		return "", err
	}

	a, err := b.SendPicture(r.ctx, "Dune", "Texel", file)
	return a.Header.Get(request.Header), err
}

// logged waits for lines that match a query, and returns them.
func (r *run) logged(q logs.Query) ([]logs.Entry, error) {
	var found logs.Result
	var failed error
	err := r.await(fmt.Sprintf("a log line with %q", q.Text), func() bool {
		found, failed = logs.Search(r.ctx, r.stack.Dir, q)
		return failed != nil || len(found.Entries) > 0
	})
	if failed != nil {
		return nil, failed
	}
	return found.Entries, err
}
