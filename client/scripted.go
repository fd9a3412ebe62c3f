package client

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"math"
	mrand "math/rand/v2"
	"strconv"
	"sync"
	"time"
)

// scripted gives Redis and Valkey what cached has natively, by scripts.
//
// A cached value and its lease are one hash, so that they are evicted, expired
// and deleted together and a lost lease can only refuse a fill:
//
//	v  the value: fill's id (16 bytes), when (13 digits, ms), entry (see entry.go)
//	t  token of the lease, u until when it lasts (ms)
//	w  somebody waits: tell when it ends
//	r  a load failed: serve what is there until then (ms)
//	h  held for a change until then (ms)
//
// A tag is a key with the number of its last invalidation, drawn from one clock
// for all tags; a value carries the clock as it was before its load began, and is
// good while none of its tags has a later number. A tag's key that was evicted
// makes values that carry it bad, never good.
//
// Weaker than cached: what a failover of asynchronous replication loses is lost
// here too, tokens and invalidations with it; a read of a tagged value takes a
// second round trip; time is judged by this process's estimate of the server's
// clock; an invalidation by a plain DEL wakes no waiter before the lease ends.
type scripted struct{ c *Client }

const now = `local t = redis.call('TIME'); local now = t[1] * 1000 + math.floor(t[2] / 1000)
local function tell() redis.call('PUBLISH', 'cached:wake', KEYS[1]) end
local function ends(f) return tonumber(redis.call('HGET', KEYS[1], f) or '0') end
local function keep(ms) local left = redis.call('PTTL', KEYS[1])
  if left >= 0 and left < ms then redis.call('PEXPIRE', KEYS[1], ms) end end
`

var (
	// takeLease: id of the value that was seen ("" none), token, ms, 1 when that
	// value is of no more use.
	takeLease = newScript(now + `
local v = redis.call('HGET', KEYS[1], 'v')
if v and string.sub(v, 1, 16) ~= ARGV[1] then return {'again', v} end
if v and ARGV[4] == '1' then redis.call('HDEL', KEYS[1], 'v') v = false end
local held = ends('h')
if held > now then return {'bypass', '', held - now} end
local retry = ends('r')
if v and retry > now then return {'stale', '', retry - now} end
local till = ends('u')
if till > now then redis.call('HSET', KEYS[1], 'w', '1') return {'wait', '', till - now} end
local fresh = redis.call('EXISTS', KEYS[1]) == 0
redis.call('HSET', KEYS[1], 't', ARGV[2], 'u', now + ARGV[3])
if fresh then redis.call('PEXPIRE', KEYS[1], ARGV[3]) else keep(tonumber(ARGV[3])) end
return {'load', '', tonumber(ARGV[3])}`)

	// fillLease: token ("" to write whatever the state), id, entry, ms to keep (0 for good).
	fillLease = newScript(now + `
if ARGV[1] ~= '' and (redis.call('HGET', KEYS[1], 't') ~= ARGV[1] or ends('u') <= now) then return 0 end
local waited = redis.call('HEXISTS', KEYS[1], 'w') == 1
redis.call('DEL', KEYS[1])
redis.call('HSET', KEYS[1], 'v', ARGV[2] .. string.format('%013.0f', now) .. ARGV[3])
if ARGV[4] ~= '0' then redis.call('PEXPIRE', KEYS[1], ARGV[4]) end
if waited then tell() end
return 1`)

	// dropLease: token, ms for which to serve what is there.
	dropLease = newScript(now + `
if redis.call('HGET', KEYS[1], 't') ~= ARGV[1] then return 0 end
if redis.call('HEXISTS', KEYS[1], 'v') == 1 then redis.call('HSET', KEYS[1], 'r', now + ARGV[2]) end
local waited = redis.call('HEXISTS', KEYS[1], 'w') == 1
redis.call('HDEL', KEYS[1], 't', 'u', 'w')
if waited then tell() end
return 1`)

	// extendLease: token, ms.
	extendLease = newScript(now + `
if redis.call('HGET', KEYS[1], 't') ~= ARGV[1] or ends('u') <= now then return 0 end
redis.call('HSET', KEYS[1], 'u', now + ARGV[2])
keep(tonumber(ARGV[2]))
return 1`)

	// holdKey: ms.
	holdKey = newScript(now + `
local waited = redis.call('HEXISTS', KEYS[1], 'w') == 1
redis.call('DEL', KEYS[1])
redis.call('HSET', KEYS[1], 'h', now + ARGV[1])
redis.call('PEXPIRE', KEYS[1], ARGV[1])
if waited then tell() end
return 1`)

	invalidateKey = newScript(`
local waited = redis.call('TYPE', KEYS[1]).ok == 'hash' and redis.call('HEXISTS', KEYS[1], 'w') == 1
local n = redis.call('DEL', KEYS[1])
if waited then redis.call('PUBLISH', 'cached:wake', KEYS[1]) end
return n`)
)

// wakeChannel is where the scripts tell the keys for which somebody waited. One
// for all: a client subscribes once, and what it does not wait for it passes over.
const wakeChannel = "cached:wake"

// one is read with the common case, a value that is fresh and has no tags, first.
func (s scripted) one(ctx context.Context, key string, lease time.Duration) (answer, error) {
	m, err := s.c.call(ctx, valueOf(key))
	if err == nil {
		e, err := parseStored(Value{m})
		if err != nil {
			return answer{}, err
		}
		if a, done := s.judge(e); done && len(e.tags) == 0 {
			return a, nil
		}
	} else if err != ErrNotFound {
		return answer{}, err
	}
	answers, err := s.read(ctx, []string{key}, lease)
	if err != nil {
		return answer{}, err
	}
	return answers[0], nil
}

func (s scripted) read(ctx context.Context, keys []string, lease time.Duration) ([]answer, error) {
	answers := make([]answer, len(keys))
	qs := make([]*request, len(keys))
	for i, k := range keys {
		qs[i] = valueOf(k)
	}
	seen := make([]*entry, len(keys))
	if err := s.values(ctx, qs, seen); err != nil {
		return nil, err
	}
	if err := s.dropUntagged(ctx, seen); err != nil {
		return nil, err
	}
	var wanting []int
	for i := range keys {
		a, done := s.judge(seen[i])
		if answers[i] = a; !done {
			wanting = append(wanting, i)
		}
	}
	return answers, s.want(ctx, keys, wanting, seen, answers, lease)
}

func valueOf(key string) *request {
	return &request{name: "HGET", args: []string{key, "v"}, keys: 1, kind: read}
}

// values reads entries; a key without one leaves nil.
func (s scripted) values(ctx context.Context, qs []*request, into []*entry) error {
	return s.c.each(ctx, qs, func(i int, v Value) (err error) {
		if !v.IsNull() {
			into[i], err = parseStored(v)
		}
		return err
	})
}

func ignore(err, harmless error) error {
	if err == harmless {
		return nil
	}
	return err
}

// judge tells what e alone answers; false: a lease is to be asked for.
func (s scripted) judge(e *entry) (answer, bool) {
	if e == nil {
		return answer{}, false
	}
	a := e.answer(s.c.serverNow())
	return a, a.state == isHit || a.state == isNegative
}

// want asks for leases and completes the answers.
func (s scripted) want(ctx context.Context, keys []string, wanting []int, seen []*entry, answers []answer, lease time.Duration) error {
	if len(wanting) == 0 {
		return nil
	}
	stamp, err := s.clock(ctx)
	if err != nil {
		return err
	}
	qs := make([]*request, len(wanting))
	tokens := make([]token, len(wanting))
	for j, i := range wanting {
		tokens[j] = token{newID(), stamp}
		qs[j] = takeLease.request([]string{keys[i]}, []string{seen[i].id(), tokens[j].id, ms(lease), s.useless(seen[i])}, repeat)
	}
	rows, err := s.scripts(ctx, takeLease, qs)
	if err != nil {
		return err
	}
	for j, i := range wanting {
		a, err := s.leased(ctx, rows[j], seen[i], tokens[j])
		if err != nil {
			return err
		}
		answers[i] = a
	}
	return nil
}

// useless is 1 for a value that nobody may be given any more.
func (s scripted) useless(e *entry) string {
	if e != nil && e.answer(s.c.serverNow()).value == nil && !e.negative {
		return "1"
	}
	return "0"
}

// scripts runs one script for several keys, and once more with its source where
// the server does not know it.
func (s scripted) scripts(ctx context.Context, sc script, qs []*request) ([]Value, error) {
	rows := make([]Value, len(qs))
	results := s.c.batch(ctx, qs)
	var again []int
	for i, r := range results {
		switch err := r.Err(); {
		case unknownScript(err):
			again = append(again, i)
		case err != nil:
			return nil, err
		default:
			rows[i] = r.Value
		}
	}
	for _, i := range again {
		q := *qs[i]
		q.name, q.args = "EVAL", append([]string{sc.source}, q.args[1:]...)
		m, err := s.c.call(ctx, &q)
		if err != nil {
			return nil, err
		}
		rows[i] = Value{m}
	}
	return rows, nil
}

// leased joins what takeLease answered with the value that was seen.
func (s scripted) leased(ctx context.Context, row Value, seen *entry, t token) (answer, error) {
	parts, err := row.Array()
	if err != nil {
		return answer{}, failuref(nil, err, "cannot parse the result of the cache lookup script")
	}
	if len(parts) < 2 {
		return answer{}, fmt.Errorf("client: internal error: the cache lookup script returned %d elements, expected at least 2", len(parts))
	}
	what, err := parts[0].Text()
	if err != nil {
		return answer{}, err
	}
	old := seen.answer(s.c.serverNow())
	switch what {
	case "again":
		return s.again(ctx, parts[1])
	case "load":
		old.token, old.left = t, span(&parts[2].m)
		if old.state != isRefresh {
			old.state = isLoad
		}
		return old, nil
	case "wait":
		if old.state == isRefresh {
			old.state = isStale
			return old, nil
		}
		return answer{state: isWait, left: span(&parts[2].m)}, nil
	case "stale":
		old.state = isStale
		return old, nil
	case "bypass":
		return answer{state: isBypass, left: span(&parts[2].m), age: -1}, nil
	}
	return answer{}, fmt.Errorf("client: internal error: the cache lookup script returned unexpected reply %q", what)
}

// again judges a value that was filled between the read and the asking. If it is
// past its time already, the caller is as one who found it being refreshed.
func (s scripted) again(ctx context.Context, v Value) (answer, error) {
	e, err := parseStored(v)
	if err != nil {
		return answer{}, err
	}
	one := []*entry{e}
	if err := s.dropUntagged(ctx, one); err != nil {
		return answer{}, err
	}
	a, done := s.judge(one[0])
	switch {
	case done:
		return a, nil
	case one[0] != nil && a.state == isRefresh:
		a.state = isStale
		return a, nil
	}
	return answer{state: isWait, left: time.Millisecond}, nil
}

func (s scripted) peek(ctx context.Context, key string) (answer, error) {
	seen := make([]*entry, 1)
	if err := s.values(ctx, []*request{valueOf(key)}, seen); err != nil {
		return answer{}, err
	}
	if err := s.dropUntagged(ctx, seen); err != nil {
		return answer{}, err
	}
	return seen[0].answer(s.c.serverNow()), nil
}

func (s scripted) near(ctx context.Context, key string, lease, keep time.Duration) (answer, error) {
	m, err := s.c.tracked(ctx, valueOf(key), keep)
	switch {
	case err == ErrNotFound:
	case err != nil:
		return answer{}, err
	default:
		e, err := parseStored(Value{m})
		if err != nil {
			return answer{}, err
		}
		one := []*entry{e}
		if err := s.trackTags(ctx, one, keep); err != nil {
			return answer{}, err
		}
		if a, done := s.judge(one[0]); done {
			return a, nil
		}
	}
	return s.one(ctx, key, lease)
}

// wait listens before it looks again, so that no end of a lease is missed.
func (s scripted) wait(ctx context.Context, key string, lease time.Duration) (answer, error) {
	woken, done, err := s.c.wakes.listen(ctx, key)
	if err != nil {
		return answer{}, err
	}
	defer done()
	for {
		a, err := s.one(ctx, key, lease)
		if err != nil || a.state != isWait {
			return a, err
		}
		timer := time.NewTimer(max(a.left, time.Millisecond))
		select {
		case <-woken:
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
		if ctx.Err() != nil {
			return answer{}, ctx.Err()
		}
	}
}

func (s scripted) fill(ctx context.Context, key string, t token, f *fill) (bool, error) {
	current, err := s.plant(ctx, f.tags, t.stamp)
	if err != nil {
		return false, err
	}
	if !current {
		return false, s.giveUp(ctx, key, t, 0)
	}
	return s.store(ctx, key, t.id, f, t.stamp, write)
}

func (s scripted) put(ctx context.Context, key string, f *fill) error {
	stamp := uint64(0)
	if len(f.tags) > 0 {
		if _, err := s.plant(ctx, f.tags, 0); err != nil {
			return err
		}
		var err error
		if stamp, err = s.clock(ctx); err != nil {
			return err
		}
	}
	_, err := s.store(ctx, key, "", f, stamp, repeat)
	return err
}

func (s scripted) store(ctx context.Context, key, token string, f *fill, stamp uint64, k kind) (bool, error) {
	e := newEntry(f, stamp)
	keep := "0"
	if e.fresh > 0 {
		keep = ms(e.fresh + max(e.stale, e.ifError))
	}
	m, err := fillLease.call(ctx, s.c, []string{key}, []string{token, newID(), string(e.append(nil)), keep}, k)
	if err != nil {
		return false, err
	}
	n, err := Value{m}.Int()
	return n == 1, err
}

func (s scripted) giveUp(ctx context.Context, key string, t token, retry time.Duration) error {
	return dropLease.run(ctx, s.c, []string{key}, []string{t.id, ms(retry)}, repeat)
}

func (s scripted) extend(ctx context.Context, key string, t token, lease time.Duration) (bool, error) {
	m, err := extendLease.call(ctx, s.c, []string{key}, []string{t.id, ms(lease)}, repeat)
	if err != nil {
		return false, err
	}
	n, err := Value{m}.Int()
	return n == 1, err
}

func (s scripted) hold(ctx context.Context, key string, d time.Duration) error {
	return holdKey.run(ctx, s.c, []string{key}, []string{ms(d)}, repeat)
}

func (s scripted) invalidate(ctx context.Context, keys []string) error {
	qs := make([]*request, len(keys))
	for i, k := range keys {
		qs[i] = invalidateKey.request([]string{k}, nil, repeat)
	}
	_, err := s.scripts(ctx, invalidateKey, qs)
	return err
}

// newID is 16 printable bytes that nobody else comes upon. They are drawn from a
// generator of the process, seeded by the system.
func newID() string {
	ids.Lock()
	a, b := ids.Uint64(), ids.Uint64()
	ids.Unlock()
	const digits = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_"
	var id [16]byte
	for i := range 8 {
		id[i], id[8+i] = digits[a&63], digits[b&63]
		a, b = a>>6, b>>6
	}
	return string(id[:])
}

var ids = func() *idSource {
	var seed [32]byte
	rand.Read(seed[:])
	return &idSource{ChaCha8: mrand.NewChaCha8(seed)}
}()

type idSource struct {
	sync.Mutex
	*mrand.ChaCha8
}

// serverNow is the server's clock, as far as this process knows it.
func (c *Client) serverNow() time.Time {
	now := c.opts.now()
	if l := c.link.Load(); l != nil {
		now = now.Add(time.Duration(l.offset.Load()) * time.Millisecond)
	}
	return now
}

// measureTime finds how far the server's clock is from ours. Half of the round
// trip is the most it can be wrong by.
func (c *Client) measureTime(ctx context.Context, l *link) error {
	if l == nil {
		return nil
	}
	began := c.opts.now()
	parts, err := l.Do(ctx, l.B().Time().Build()).AsStrSlice()
	if err != nil {
		return err
	}
	if len(parts) != 2 {
		return failuref(nil, nil, "the server's reply to TIME has %d elements, expected 2", len(parts))
	}
	sec, err1 := strconv.ParseInt(parts[0], 10, 64)
	us, err2 := strconv.ParseInt(parts[1], 10, 64)
	if err1 != nil || err2 != nil {
		return failuref(nil, nil, "the server's reply to TIME is not a valid time: %q", parts)
	}
	middle := began.Add(c.opts.now().Sub(began) / 2)
	l.offset.Store(time.Unix(sec, us*1000).Sub(middle).Milliseconds())
	return nil
}

// early draws XFetch's die: whether a value that took so long to load and has
// left still is to be refreshed now.
func early(took time.Duration, beta float64, left time.Duration) bool {
	if beta <= 0 || took <= 0 {
		return false
	}
	return float64(took)*beta*-math.Log(1-mrand.Float64()) >= float64(left)
}

// varint helpers of entry.go's form.
func appendMillis(b []byte, d time.Duration) []byte {
	return binary.AppendUvarint(b, uint64(max(0, d.Milliseconds())))
}
