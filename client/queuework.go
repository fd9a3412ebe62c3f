package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"math"
	mathrand "math/rand/v2"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Work handles jobs until ctx ends, and returns nil when the running handlers are done. It keeps
// retrying while the server is unreachable or refuses commands temporarily, for example with BUSY,
// LOADING, TRYAGAIN or OOM. It returns an error if the client is closed or the refusal is permanent,
// such as NOPERM or WRONGTYPE.
//
// After ctx ends, Work waits up to 2 s for its last fetch, because jobs that the server has already sent would
// otherwise wait for Policy.LockTTL. It records the handlers' results until 2 s after their contexts end.
//
// A handler that returns nil has done its job. Else, or when it panics, the job is tried again later. Its
// context has the values of ctx. It ends Policy.Grace after ctx, and when the job went to
// another worker since this one was not heard of for Policy.LockTTL.
func (q *Queue[T]) Work(ctx context.Context, handle func(ctx context.Context, j Job[T]) error) error {
	w := &worker[T]{
		q: q, name: rand.Text(), handle: handle, values: context.WithoutCancel(ctx),
		free: make(chan struct{}, q.policy.Workers), running: map[string]context.CancelFunc{},
	}
	keeping, stop := context.WithCancel(w.values)
	var keeper sync.WaitGroup
	keeper.Go(func() { w.keep(keeping) })
	var release func()
	w.fetching, release = outlast(ctx)
	defer release()
	err := w.receive(ctx)
	leaving := w.fetching
	draining := len(w.runningNow()) > 0
	grace := time.AfterFunc(q.policy.Grace, w.cancelAll)
	w.handlers.Wait()
	grace.Stop()
	stop()
	keeper.Wait()
	if draining { // the handlers may have taken all the time of the last fetch
		leaving, release = outlast(ctx)
		defer release()
	}
	w.leave(leaving)
	return err
}

// outlast returns a context that ends queueStop after ctx, or after this call if ctx has already ended.
func outlast(ctx context.Context) (_ context.Context, release func()) {
	later, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		sleep(later, queueStop)
		cancel()
	})
	return later, func() { stop(); cancel() }
}

// worker is one call of Work, and one consumer of the stream's group.
type worker[T any] struct {
	q        *Queue[T]
	name     string
	handle   func(context.Context, Job[T]) error
	values   context.Context // of Work's caller; it does not end
	fetching context.Context // outlasts the context of Work
	free     chan struct{}   // has a token for each handler that runs
	handlers sync.WaitGroup

	promoted, tookOver time.Time // when receive last did so and left no backlog
	doubt              bool      // what the server sent last may not have come: receive looks

	mu      sync.Mutex
	running map[string]context.CancelFunc // guarded by mu; by entry
}

const (
	queueBlock = time.Second    // how long a worker waits for a job at a time, and for those whose time comes
	queueStop  = 2 * queueBlock // how long a stopping worker waits for the server
	queuePause = 100 * time.Millisecond

	promoteBatch = 100 // limits the duration of one script, not the rate of promotion
)

// receive begins handlers until ctx ends.
func (w *worker[T]) receive(ctx context.Context) error {
	for w.takePlace(ctx) {
		w.q.guard.maintain()
		n := 1
		for n < w.q.policy.Workers && w.tryPlace() {
			n++
		}
		list, err := w.next(n)
		for range n - len(list) {
			<-w.free
		}
		for _, d := range list {
			w.begin(d)
		}
		if err = w.pardon(ctx, err); err != nil {
			return err
		}
	}
	return nil
}

// delivery is a job as it came from the server.
type delivery struct {
	Entry
	before int // how often it was delivered before, to workers that died
}

// next returns up to n jobs: of workers that have died, its own that it does not know of, or new ones, for
// which it waits a while. Before, jobs are put back into the stream whose time has come.
func (w *worker[T]) next(n int) (list []delivery, err error) {
	backlog := w.promote()
	if now := time.Now(); now.Sub(w.tookOver) >= w.q.policy.LockTTL/3 {
		running := w.runningNow()
		list, err = w.takeOver(n)
		if w.note(err); len(list) < n {
			w.tookOver = now
		}
		if list = without(list, running); len(list) > 0 {
			return list, nil
		}
	}
	if w.doubt {
		running := w.runningNow()
		list, err = w.read(len(running)+n, "0", false)
		if err != nil {
			return nil, err
		}
		list = without(list, running)
		w.doubt = len(list) > 0 // there may be more
		return list[:min(n, len(list))], nil
	}
	list, err = w.read(n, ">", !backlog)
	w.doubt = IsDown(err)
	return list, err
}

// promote moves a batch of due jobs into the stream, and reports whether more may be due. It polls
// once per queueBlock, but does not wait between the batches of a backlog.
func (w *worker[T]) promote() (backlog bool) {
	now := time.Now()
	if now.Sub(w.promoted) < queueBlock {
		return false
	}
	m, err := promoteJobs.call(w.fetching, w.q.c, []string{w.q.later, w.q.jobs}, []string{strconv.Itoa(promoteBatch)}, repeat)
	w.note(err)
	if moved, _ := (Value{m}).Int(); err == nil && moved == promoteBatch {
		return true
	}
	w.promoted = now
	return false
}

// runningNow returns the entries whose handlers are running. Call it before asking the server for
// pending jobs, because a handler may finish while the reply that lists its job is in flight.
func (w *worker[T]) runningNow() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Collect(maps.Keys(w.running))
}

// without removes the given entries from list.
func without(list []delivery, entries []string) []delivery {
	return slices.DeleteFunc(list, func(d delivery) bool { return slices.Contains(entries, d.ID) })
}

// takePlace waits until one more handler may run; false: ctx has ended.
func (w *worker[T]) takePlace(ctx context.Context) bool {
	select {
	case w.free <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	if ctx.Err() != nil {
		<-w.free
		return false
	}
	return true
}

func (w *worker[T]) tryPlace() bool {
	select {
	case w.free <- struct{}{}:
		return true
	default:
		return false
	}
}

// read reads up to n jobs. If block is set, it waits a while for new ones.
func (w *worker[T]) read(n int, from string, block bool) (list []delivery, err error) {
	ctx, cancel := context.WithTimeout(w.fetching, queueBlock+w.q.c.opts.timeout)
	defer cancel()
	args := []any{"XREADGROUP", "GROUP", "workers", w.name, "COUNT", n}
	if block {
		args = append(args, "BLOCK", queueBlock.Milliseconds())
	}
	v, err := w.q.c.Do(ctx, append(args, "STREAMS", w.q.jobs, from)...)
	if err != nil {
		return nil, err
	}
	streams, err := v.Streams()
	for _, e := range streams[w.q.jobs] {
		list = append(list, delivery{Entry: e})
	}
	return list, err
}

// permanent reports whether a failed command would keep failing until somebody changes the
// application or its permissions. All other errors describe a state of the server or the network.
func permanent(err error) bool {
	if errors.Is(err, ErrClosed) {
		return true
	}
	var answer *ServerError
	if IsDown(err) || !errors.As(err, &answer) {
		return false
	}
	switch answer.Code {
	case "BUSY", "OOM", "MISCONF", "NOREPLICAS":
		return false
	}
	return !strings.HasPrefix(answer.Message, "ERR max number of clients")
}

// pardon does what an error asks for, and returns one that does not pass.
func (w *worker[T]) pardon(ctx context.Context, err error) error {
	var answer *ServerError
	switch {
	case err == nil, w.fetching.Err() != nil:
		return nil
	case errors.As(err, &answer) && answer.Code == "UNBLOCKED": // the stream was deleted
		return nil
	case errors.As(err, &answer) && answer.Code == "NOGROUP":
		_, err = w.q.c.Do(w.fetching, "XGROUP", "CREATE", w.q.jobs, "workers", "0", "MKSTREAM")
		if errors.As(err, &answer) && answer.Code == "OOM" {
			err = createGroupWhenFull.run(w.fetching, w.q.c, []string{w.q.jobs}, nil, repeat)
		}
		if errors.As(err, &answer) && answer.Code == "BUSYGROUP" {
			return nil
		}
	}
	if err == nil || permanent(err) {
		return err
	}
	w.q.c.opts.logger.Warn("client: a worker cannot fetch jobs from its queue", "queue", w.q.name, "err", causeText(err))
	sleep(ctx, queuePause)
	return nil
}

// begin handles a job, which has a place.
func (w *worker[T]) begin(d delivery) {
	ctx, cancel := context.WithCancel(w.values)
	w.mu.Lock()
	w.running[d.ID] = cancel
	w.mu.Unlock()
	w.handlers.Go(func() {
		defer func() {
			w.mu.Lock()
			delete(w.running, d.ID)
			w.mu.Unlock()
			cancel()
			<-w.free
		}()
		w.do(ctx, d)
	})
}

// do handles a job and tells the server how it went.
func (w *worker[T]) do(ctx context.Context, d delivery) {
	keys := []string{w.q.jobs, w.q.later}
	if d.Fields == nil { // it was ended by another worker
		w.tell(ctx, endJob, keys[:1], d.ID)
		return
	}
	j, err := w.q.decode(d.Entry)
	j.Attempt += d.before
	switch {
	case err != nil:
		err = failuref(errors.Join(ErrNoRetry, err), nil, "%s. The job will not be retried", causeText(err))
	case j.Attempt > w.q.policy.Attempts:
		j.Attempt--
		err = failuref(ErrNoRetry, nil, "a worker stopped responding during the job's last allowed attempt")
	default:
		err = w.run(ctx, j)
	}
	switch {
	case err == nil:
		w.tell(ctx, endJob, keys[:1], d.ID)
	case ctx.Err() != nil: // it is no fault of the job's
		w.tell(ctx, retryJob, keys, d.ID, w.name, strconv.Itoa(j.Attempt-1), "0")
	case errors.Is(err, ErrNoRetry) || j.Attempt >= w.q.policy.Attempts:
		w.q.c.opts.logger.Warn("client: job failed permanently", "queue", w.q.name, "id", j.ID, "err", err)
		w.tell(ctx, buryJob, []string{w.q.jobs, w.q.dead}, d.ID, w.name, strconv.Itoa(j.Attempt), err.Error(), strconv.Itoa(w.q.policy.KeepDead))
	default:
		w.q.c.opts.logger.Info("client: job failed and will be retried", "queue", w.q.name, "id", j.ID, "err", err)
		w.tell(ctx, retryJob, keys, d.ID, w.name, strconv.Itoa(j.Attempt), ms(w.q.policy.pause(j.Attempt)))
	}
}

// run calls the handler; a panic is an error.
func (w *worker[T]) run(ctx context.Context, j Job[T]) (err error) {
	err = errGoexit
	done := make(chan struct{})
	go func() { // a handler that ends its goroutine would leave the job at hand
		defer close(done)
		defer func() {
			if v := recover(); v != nil {
				err = fmt.Errorf("the handler panicked: %v\n%s", v, debug.Stack())
			}
		}()
		err = w.handle(ctx, j)
	}()
	<-done
	return err
}

// pause is the wait after so many attempts.
func (p *QueuePolicy) pause(attempts int) time.Duration {
	d := float64(p.Backoff) * math.Pow(2, float64(attempts-1))
	d = min(d, float64(p.MaxBackoff))
	return time.Duration(d/2 + mathrand.Float64()*d/2)
}

// tell runs a script about a job, until the server has surely run it or another worker may have the job. All
// of these may be run twice.
func (w *worker[T]) tell(job context.Context, s script, keys []string, args ...string) {
	ctx, release := outlast(job)
	defer release()
	ctx, cancel := context.WithTimeout(ctx, w.q.policy.LockTTL)
	defer cancel()
	for {
		err := s.run(ctx, w.q.c, keys, args, repeat)
		if err == nil {
			return
		}
		if permanent(err) || !sleep(ctx, queuePause) {
			w.q.c.opts.logger.Warn("client: failed to record a job's result; the job may run again", "queue", w.q.name, "err", causeText(err))
			return
		}
	}
}

// keep keeps the jobs at hand from other workers.
func (w *worker[T]) keep(ctx context.Context) {
	for sleep(ctx, w.q.policy.LockTTL/3) {
		w.note(w.keepRunning(ctx))
	}
}

// note tells of an error of housekeeping, which is tried again.
func (w *worker[T]) note(err error) {
	var answer *ServerError
	if err == nil || errors.Is(err, context.Canceled) || errors.As(err, &answer) && answer.Code == "NOGROUP" {
		return
	}
	w.q.c.opts.logger.Warn("client: background maintenance of a job queue failed and will be retried", "queue", w.q.name, "err", causeText(err))
}

// keepRunning tells that the handlers live, and ends those whose jobs went to others.
func (w *worker[T]) keepRunning(ctx context.Context) error {
	args := append([]string{w.name}, w.runningNow()...)
	if len(args) == 1 {
		return nil
	}
	m, err := keepJobs.call(ctx, w.q.c, []string{w.q.jobs}, args, repeat)
	if err != nil {
		return err
	}
	lost, err := Value{m}.Texts()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, entry := range lost {
		if cancel := w.running[entry]; cancel != nil {
			cancel()
		}
	}
	return err
}

// takeOver takes up to n jobs of workers that have died.
func (w *worker[T]) takeOver(n int) (taken []delivery, err error) {
	m, err := takeOver.call(w.fetching, w.q.c, []string{w.q.jobs}, []string{w.name, ms(w.q.policy.LockTTL), strconv.Itoa(n)}, repeat)
	if err != nil {
		return nil, err
	}
	list, err := Value{m}.Array()
	for _, one := range list {
		pair, e := one.Array()
		if e != nil || len(pair) != 2 {
			return taken, errors.Join(err, e)
		}
		entry, e := pair[0].entry()
		before, wrong := pair[1].Int()
		if e = errors.Join(e, wrong); e != nil {
			return taken, e
		}
		taken = append(taken, delivery{entry, int(before)})
	}
	return taken, err
}

// cancelAll ends the handlers' contexts.
func (w *worker[T]) cancelAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, cancel := range w.running {
		cancel()
	}
}

// leave takes the worker out of the group.
func (w *worker[T]) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, w.q.c.opts.timeout)
	defer cancel()
	w.note(leaveQueue.run(ctx, w.q.c, []string{w.q.jobs}, []string{w.name}, repeat))
}
