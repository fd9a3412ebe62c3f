package client_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/internal/test/suite"
)

// queueModel is a queue whose job IDs are single letters. Each string lists jobs in order.
type queueModel struct {
	waiting   string
	due       string // delayed, and ready for promotion
	abandoned string // held by a worker that has died
	dead      string
	running   int64
	delayed   int64 // not due during the test
}

// queueRun records the operations on one queue.
type queueRun struct {
	history[queueModel]
	t      *testing.T
	q      *client.Queue[string]
	letter client.DeadJob[string] // job "x"
}

func (r *queueRun) ok(err error) bool {
	if err != nil {
		r.t.Errorf("%s: %v", r.name, err)
	}
	return err == nil
}

// put always uses the same ID and value, because the queue must not merge identical jobs.
func (r *queueRun) put(ctx context.Context, delay time.Duration) {
	done := r.begin()
	_, err := r.q.Put(ctx, "", client.JobID("p"), client.Delay(delay))
	ok := r.ok(err)
	done(fmt.Sprintf("Put(Delay(%v))", delay), func(m *queueModel) bool {
		if delay > 0 {
			m.delayed++
		} else {
			m.waiting += "p"
		}
		return ok
	})
}

func (r *queueRun) requeue(ctx context.Context) {
	done := r.begin()
	ok := r.ok(r.q.Requeue(ctx, r.letter))
	done("Requeue", func(m *queueModel) bool {
		if rest, found := strings.CutPrefix(m.dead, "x"); found {
			m.dead, m.waiting = rest, m.waiting+"x"
		}
		return ok
	})
}

func (r *queueRun) discard(ctx context.Context) {
	done := r.begin()
	ok := r.ok(r.q.Discard(ctx, r.letter))
	done("Discard", func(m *queueModel) bool { m.dead = strings.TrimPrefix(m.dead, "x"); return ok })
}

func (r *queueRun) stats(ctx context.Context) {
	done := r.begin()
	s, err := r.q.Stats(ctx)
	r.ok(err)
	done(fmt.Sprintf("Stats = %+v", s), func(m *queueModel) bool {
		return s == client.QueueStats{
			Waiting: int64(len(m.waiting)), Running: m.running + int64(len(m.abandoned)),
			Delayed: m.delayed + int64(len(m.due)), Dead: int64(len(m.dead)), Oldest: s.Oldest,
		}
	})
}

func (r *queueRun) listDead(ctx context.Context) {
	done, ids := r.begin(), ""
	for d, err := range r.q.Dead(ctx) {
		r.ok(err)
		ids += d.ID
	}
	done("Dead = "+ids, func(m *queueModel) bool { return ids == m.dead })
}

// workOnce handles one job. That takes three atomic steps: promotion, delivery and completion.
func (r *queueRun) workOnce(ctx context.Context, result error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	promoted, delivered, completed, id := r.begin(), r.begin(), r.begin(), ""
	ok := r.ok(r.q.Work(ctx, func(_ context.Context, j client.Job[string]) error {
		promoted("Work promotes", func(m *queueModel) bool { m.waiting, m.due = m.waiting+m.due, ""; return true })
		delivered("Work receives "+j.ID, func(m *queueModel) (found bool) {
			from := &m.waiting
			if m.abandoned != "" {
				from = &m.abandoned
			}
			*from, found = strings.CutPrefix(*from, j.ID)
			m.running++
			return found
		})
		stop()
		completed, id = r.begin(), j.ID
		return result
	}))
	completed(fmt.Sprintf("Work completes %s with %v", id, result), func(m *queueModel) bool {
		m.running--
		if errors.Is(result, client.ErrNoRetry) {
			m.dead += id
		} else if result != nil {
			m.delayed++
		}
		return ok
	})
}

// seedQueue stores one job in each state, in the format that every release uses.
const seedQueue = `
for _, id in ipairs({'a', 'w'}) do redis.call('XADD', KEYS[1], '*', 'id', id, 'failed', 0, 'at', 1, 'job', '') end
redis.call('XGROUP', 'CREATE', KEYS[1], 'workers', 0)
local entry = redis.call('XREADGROUP', 'GROUP', 'workers', 'dead', 'COUNT', 1, 'STREAMS', KEYS[1], '>')[1][2][1][1]
redis.call('XCLAIM', KEYS[1], 'workers', 'dead', 0, entry, 'TIME', 1)
redis.call('ZADD', KEYS[2], 1, '0:1:1:d')
return redis.call('XADD', KEYS[3], '*', 'id', 'x', 'failed', 1, 'at', 1, 'job', '', 'why', 'failed')`

func TestEveryPairOfQueueOperationsIsLinearizable(t *testing.T) {
	t.Parallel()
	names := []string{"Put", "Put later", "Requeue", "Discard", "Stats", "Dead", "Work succeeds", "Work retries", "Work gives up"}
	rounds := suite.Rounds(1, 5)
	policy := client.QueuePolicy{Workers: 1, LockTTL: time.Hour, Backoff: time.Hour, MaxBackoff: time.Hour}
	servers(t, func(t *testing.T, w world) {
		ctx, c := timeout(t), w.dial(t, client.WithHook(interrupter{}))
		seed := c.Script(seedQueue)
		everyPair(t, names, rounds, func(name string) (map[string]operation, func()) {
			key := "{" + name + "}"
			_, err := seed.Run(ctx, []string{key + ":jobs", key + ":later", key + ":dead"})
			must(t, err)
			r := &queueRun{t: t, q: client.NewQueue(c, key, client.Text(), policy)}
			r.name, r.initial = name, queueModel{abandoned: "a", waiting: "w", due: "d", dead: "x"}
			for r.letter, err = range r.q.Dead(ctx) {
				break
			}
			must(t, err)
			ops := map[string]operation{
				"Requeue": r.requeue, "Discard": r.discard, "Stats": r.stats, "Dead": r.listDead,
				"Put":           func(ctx context.Context) { r.put(ctx, 0) },
				"Put later":     func(ctx context.Context) { r.put(ctx, time.Hour) },
				"Work succeeds": func(ctx context.Context) { r.workOnce(ctx, nil) },
				"Work retries":  func(ctx context.Context) { r.workOnce(ctx, errors.New("failed")) },
				"Work gives up": func(ctx context.Context) { r.workOnce(ctx, client.ErrNoRetry) },
			}
			return ops, func() {
				r.stats(ctx)
				r.listDead(ctx)
				r.check(t)
			}
		})
	})
}
