package client

import (
	"context"
	"crypto/rand"
	"errors"
	"iter"
	"strconv"
	"strings"
	"time"
)

// Queue is a queue of jobs that any number of processes put into and work on. Each
// job is delivered at least once: when a worker dies, another gets what it had at hand,
// and a job whose worker died between the effect and the acknowledgement is handled
// again. Its ID stays the same, so store the ID with the effect, in one transaction,
// and do nothing for one that is there.
//
// The jobs lie in a stream. What a server promises for acknowledged writes holds for them.
// If the server could evict them, the queue sets the policy noeviction for all keys that start with its name
// and a colon. If it cannot, Put returns ErrEvictable.
type Queue[T any] struct {
	c      *Client
	name   string
	codec  Codec[T]
	policy QueuePolicy
	guard  *evictionGuard

	jobs  string // a stream: what waits, and what workers have at hand
	later string // a sorted set by time: what is to be tried again, or was delayed
	dead  string // a stream: what has failed for good
}

// QueuePolicy says how a Queue's jobs are handled. Zero fields get the defaults.
type QueuePolicy struct {
	// Workers is how many handlers run at a time in one call of Work (default 8).
	Workers int
	// Attempts is how often a job is tried before it goes to the dead letters (default 10).
	// An attempt counts when its handler fails, and when its process dies.
	Attempts int
	// Backoff is the wait before the second attempt (default 1 s). It doubles each time, up to
	// MaxBackoff (default 5 min); a part of it is drawn by lot.
	Backoff, MaxBackoff time.Duration
	// LockTTL is how long after the death of a process its jobs go to others (default 30 s). A
	// handler that lives keeps its job for as long as it takes.
	LockTTL time.Duration
	// Grace is how long handlers may go on after the context of Work has ended
	// (default 30 s). Then theirs ends, too, and their jobs go back.
	Grace time.Duration
	// KeepDead is how many dead letters are kept, about (default 10,000).
	KeepDead int
}

func (p QueuePolicy) withDefaults() QueuePolicy {
	def := func(d *time.Duration, to time.Duration) {
		if *d <= 0 {
			*d = to
		}
	}
	def(&p.Backoff, time.Second)
	def(&p.MaxBackoff, 5*time.Minute)
	def(&p.LockTTL, 30*time.Second)
	def(&p.Grace, 30*time.Second)
	if p.Workers <= 0 {
		p.Workers = 8
	}
	if p.Attempts <= 0 {
		p.Attempts = 10
	}
	if p.KeepDead <= 0 {
		p.KeepDead = 10_000
	}
	return p
}

// Job is one job as its handler gets it.
type Job[T any] struct {
	ID      string
	Value   T
	Attempt int       // from 1
	PutAt   time.Time // by the server's clock
}

// DeadJob is a dead letter: a job that has failed for good.
type DeadJob[T any] struct {
	Job[T]
	Reason string // the last error
	entry  string
}

// ErrNoRetry: a handler's error that Is ErrNoRetry sends the job to the dead letters at once.
var ErrNoRetry = errors.New("client: permanent failure, do not retry")

// NewQueue makes a Queue. name is the prefix of its keys, which are in one slot: that
// of name, or of what stands in braces in it.
func NewQueue[T any](c *Client, name string, codec Codec[T], p QueuePolicy) *Queue[T] {
	key := tagged(name)
	q := &Queue[T]{c: c, name: name, codec: codec, policy: p.withDefaults(), jobs: key + ":jobs", later: key + ":later", dead: key + ":dead"}
	q.guard = &evictionGuard{
		c: c, kind: "queue", name: name, keys: []string{q.jobs, q.later, q.dead},
		checked: make(chan struct{}),
	}
	return q
}

// tagged is a prefix of keys in one slot that begins with name.
func tagged(name string) string {
	if _, rest, ok := strings.Cut(name, "{"); ok && strings.IndexByte(rest, '}') > 0 {
		return name
	}
	return name + ":{" + name + "}"
}

// PutOption changes how a job is put into its queue.
type PutOption func(*putting)

type putting struct {
	id    string
	delay time.Duration
}

// JobID gives the job an ID of the caller's instead of a random one. It does not deduplicate: every
// Put adds a job, so two calls with the same ID run the handler twice. Use it to retry a Put that
// returned ErrAmbiguous, with a handler that records IDs and skips those that it has seen.
func JobID(id string) PutOption { return func(p *putting) { p.id = id } }

// Delay has the job wait for d before it is handled. An idle worker starts it up to a second after that.
func Delay(d time.Duration) PutOption { return func(p *putting) { p.delay = d } }

// Put adds a job and returns its ID. The server has it for sure when there is no error.
func (q *Queue[T]) Put(ctx context.Context, v T, options ...PutOption) (id string, err error) {
	p := putting{id: rand.Text()}
	for _, set := range options {
		set(&p)
	}
	b, err := q.codec.Append(nil, q.jobs, v)
	if err != nil {
		return "", failuref(ErrCodec, err, "cannot encode a job for queue %q", q.name)
	}
	if err := q.guard.ensure(ctx); err != nil {
		return "", err
	}
	_, err = putJob.call(ctx, q.c, []string{q.jobs, q.later}, []string{p.id, strconv.FormatInt(p.delay.Milliseconds(), 10), string(b)}, write)
	return p.id, err
}

// QueueStats are a queue's figures.
type QueueStats struct {
	Waiting int64         // for a worker
	Running int64         // with a worker
	Delayed int64         // for their time, or to be tried again
	Dead    int64         // dead letters
	Oldest  time.Duration // since the oldest of Waiting and Running was put
}

// Stats asks for the queue's figures. Oldest is its lag.
func (q *Queue[T]) Stats(ctx context.Context) (s QueueStats, err error) {
	m, err := queueStats.call(ctx, q.c, []string{q.jobs, q.later, q.dead}, nil, read)
	if err != nil {
		return s, err
	}
	n, err := Value{m}.ints(5)
	if err != nil {
		return s, err
	}
	return QueueStats{n[0] - n[1], n[1], n[2], n[3], time.Duration(n[4]) * time.Millisecond}, nil
}

// Dead gives the dead letters, the oldest first. An error ends the range.
func (q *Queue[T]) Dead(ctx context.Context) iter.Seq2[DeadJob[T], error] {
	return func(yield func(DeadJob[T], error) bool) {
		for from := "-"; ; {
			v, err := q.c.Do(ctx, "XRANGE", q.dead, from, "+", "COUNT", 100)
			if err != nil {
				yield(DeadJob[T]{}, err)
				return
			}
			entries, err := v.Entries()
			if err != nil {
				yield(DeadJob[T]{}, err)
				return
			}
			for _, e := range entries {
				j, err := q.decode(e)
				j.Attempt-- // none is to come
				if !yield(DeadJob[T]{j, e.Fields["why"], e.ID}, err) {
					return
				}
				from = "(" + e.ID
			}
			if len(entries) == 0 {
				return
			}
		}
	}
}

// Requeue has a dead letter tried again, as if it was new.
func (q *Queue[T]) Requeue(ctx context.Context, d DeadJob[T]) error {
	q.guard.maintain()
	return reviveJob.run(ctx, q.c, []string{q.dead, q.jobs}, []string{d.entry}, write)
}

// Discard drops a dead letter.
func (q *Queue[T]) Discard(ctx context.Context, d DeadJob[T]) error {
	_, err := q.c.Do(ctx, "XDEL", q.dead, d.entry)
	return err
}

// decode reads a job as it is stored.
func (q *Queue[T]) decode(e Entry) (j Job[T], err error) {
	failed, wrong := strconv.Atoi(e.Fields["failed"])
	at, wrongAt := strconv.ParseInt(e.Fields["at"], 10, 64)
	if err := errors.Join(wrong, wrongAt); err != nil {
		return j, failuref(err, nil, `stream entry %s in queue %q is not a valid job: its fields "failed" and "at" must be integers, got %q and %q`,
			e.ID, q.name, e.Fields["failed"], e.Fields["at"])
	}
	j = Job[T]{ID: e.Fields["id"], Attempt: failed + 1, PutAt: time.UnixMilli(at)}
	if err := q.codec.Decode(q.jobs, []byte(e.Fields["job"]), &j.Value); err != nil {
		return j, failuref(ErrCodec, err, "cannot decode a job in queue %q", q.name)
	}
	return j, nil
}
