package sim

import "container/heap"

// Replay is like Play, but also follows the trace's Times, Ops and Warmup.
func Replay(t *Trace, s Setup) (Result, error) {
	if t.Times == nil && t.Ops == nil && t.Warmup == 0 || s.Policy == Belady || s.Capacity <= 0 {
		return Play(t, s)
	}
	c, err := newCache(t, s)
	if err != nil {
		return Result{}, err
	}
	c.due = nil // it has an element per second, and a trace may span years
	r := replayer{cache: c, queued: make([]int64, t.Distinct)}
	for i := range t.Keys {
		if i == t.Warmup {
			c.result = Result{}
		}
		r.advance(t.timeOf(i, c.s.Rate))
		r.apply(i)
		r.schedule(t.Keys[i])
	}
	return c.finish(), nil
}

// replayer drives a cache by the clock of its trace.
type replayer struct {
	*cache
	deadlines deadlines
	queued    []int64 // by key: its earliest entry in deadlines, or 0
}

func (r *replayer) apply(i int) {
	key, op := r.t.Keys[i], r.t.op(i)
	at, hash := &r.where[key], hashOf(key)
	r.tick = firstTick + uint64(i)
	switch found := at.slot != 0; {
	case r.t.isWrite(i):
		r.store(i, key, hash, r.size(i))
	case op == OpDelete && found:
		r.remove(key)
	case op == OpExpire && found:
		r.setExpiry(i)
	case r.t.isRead(i):
		r.result.Requests++
		r.result.Bytes += int64(r.t.Sizes[i])
		if found {
			r.result.Hits++
			r.result.HitBytes += int64(r.t.Sizes[i])
		}
		if found && op != OpPeek {
			r.instance(key).policy.Hit(at.slot-1, hash, r.tick)
		} else if op == OpDefault {
			r.store(i, key, hash, r.size(i))
		}
	}
}

func (r *replayer) setExpiry(i int) {
	key := r.t.Keys[i]
	if at := &r.where[key]; r.s.Policy == "ttl" { // the other policies would count an update as an access
		r.store(i, key, hashOf(key), at.size)
	} else {
		at.expire = r.expiry(i, key)
	}
}

// schedule makes sure that advance examines a key no later than its expiry time.
func (r *replayer) schedule(key uint32) {
	if at := r.where[key].expire; at != 0 && (r.queued[key] == 0 || at < r.queued[key]) {
		r.queued[key] = at
		heap.Push(&r.deadlines, deadline{at, key})
	}
}

// advance sets the clock and removes the expired keys.
func (r *replayer) advance(now int64) {
	r.now = now
	for len(r.deadlines) > 0 && r.deadlines[0].at <= now {
		d := heap.Pop(&r.deadlines).(deadline)
		if r.queued[d.key] != d.at {
			continue
		}
		r.queued[d.key] = 0
		if at := r.where[d.key].expire; at != 0 && at <= now {
			r.expire(d.key)
		}
		r.schedule(d.key)
	}
}

type deadline struct {
	at  int64
	key uint32
}

type deadlines []deadline

func (d deadlines) Len() int           { return len(d) }
func (d deadlines) Less(i, j int) bool { return d[i].at < d[j].at }
func (d deadlines) Swap(i, j int)      { d[i], d[j] = d[j], d[i] }
func (d *deadlines) Push(x any)        { *d = append(*d, x.(deadline)) }
func (d *deadlines) Pop() any {
	last := (*d)[len(*d)-1]
	*d = (*d)[:len(*d)-1]
	return last
}
