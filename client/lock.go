package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// ErrLockLost means that a lock could not be renewed in time, or that the server no longer has it.
var ErrLockLost = errors.New("client: lock lost")

// Locks is a set of distributed locks, each identified by a string. It is safe for concurrent use.
//
// Locks protect their keys from eviction as a Queue does, or else Acquire returns ErrEvictable.
//
// A holder can be paused past the end of its lock. Pass Lock.Token
// to the resource that the lock guards, and have it reject tokens below the highest that it has seen.
type Locks struct {
	c     *Client
	name  string
	ttl   time.Duration
	guard *evictionGuard
}

// LockPolicy configures Locks. Zero fields get the defaults.
type LockPolicy struct {
	// TTL is how long a lock outlives a holder that has died (default 15 s, minimum 100 ms).
	// A live holder keeps its lock through an outage that is shorter than about half the TTL.
	TTL time.Duration
}

const (
	lockPoll = 100 * time.Millisecond // the longest pause between attempts
	// tokenMemory is how long the server keeps a lock's last token after its clock has passed that token.
	// From then on, the clock alone yields a higher one.
	tokenMemory = 5 * time.Second
	// refusalMemory is how long the server refuses the delayed request of an owner that gave up.
	refusalMemory = time.Minute
)

// NewLocks returns a set of locks. name is the prefix of its keys.
func NewLocks(c *Client, name string, p LockPolicy) *Locks {
	if p.TTL <= 0 {
		p.TTL = 15 * time.Second
	}
	guard := &evictionGuard{
		c: c, kind: "locks", name: name, keys: []string{name + ":{"}, volatile: true,
		checked: make(chan struct{}),
	}
	return &Locks{c, name, max(p.TTL, 100*time.Millisecond), guard}
}

// Lock is an acquired lock. It renews itself until it is released or lost.
type Lock struct {
	locks  *Locks
	key    string
	owner  string // random; the same in every attempt of one Acquire
	token  int64
	doubt  bool            // an attempt to acquire failed, and may still reach the server
	values context.Context // of Acquire's caller; it does not end

	ctx    context.Context
	cancel context.CancelCauseFunc
	until  atomic.Pointer[time.Time] // when ctx must end, on the monotonic clock

	once     sync.Once // starts the release
	released chan struct{}
	result   error // of the release; set before released is closed
}

// Acquire waits until it holds the lock id, or until ctx ends. It keeps trying while the server is
// unavailable. Locks are not reentrant, and waiters are not served in order.
//
// ctx limits only the wait. After Acquire succeeds, work under Lock.Context and call Lock.Release.
// If Acquire fails after a request whose outcome is unknown, it frees the lock in the background.
func (s *Locks) Acquire(ctx context.Context, id string) (*Lock, error) {
	l := &Lock{
		locks: s, key: s.name + ":{lock:" + id + "}", owner: rand.Text(), released: make(chan struct{}),
		values: context.WithoutCancel(ctx),
	}
	if err := s.guard.ensure(ctx); errors.Is(err, ErrEvictable) { // the loop below waits for an unavailable server
		return nil, err
	}
	var err error
	for pause := 2 * time.Millisecond; ctx.Err() == nil; pause = min(2*pause, lockPoll) {
		sent := time.Now()
		l.token, err = l.run(ctx, acquireLock, ms(s.ttl), ms(tokenMemory))
		if l.token > 0 && time.Since(sent) < s.ttl/2 {
			return l.hold(sent)
		}
		// After a lost or late reply, the next attempt finds its own owner and restarts the TTL.
		l.doubt = l.doubt || l.token > 0 || err != nil && !errors.Is(err, ErrUnavailable) && !permanent(err)
		if permanent(err) {
			break
		}
		sleep(ctx, pause/2+mathrand.N(pause/2))
	}
	if l.doubt {
		l.startRelease(nil)
	}
	switch {
	case permanent(err):
		return nil, err
	case err != nil && !errors.Is(err, ctx.Err()):
		return nil, fmt.Errorf("%w; the last attempt to acquire lock %q failed: %w", ctx.Err(), id, err)
	}
	return nil, ctx.Err()
}

// run sends a lock script once, without Idempotent, so that the caller sees every ambiguous outcome.
func (l *Lock) run(ctx context.Context, s script, args ...string) (int64, error) {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, repeatKey{}, nil), l.locks.ttl/3)
	defer cancel()
	keys := []string{l.key, l.key + ":token", l.key + ":" + l.owner}
	m, err := s.call(ctx, l.locks.c, keys, append([]string{l.owner}, args...), write)
	if err != nil {
		return 0, err
	}
	return Value{m}.Int()
}

// hold starts renewing a lock whose request was sent at the given time.
func (l *Lock) hold(sent time.Time) (*Lock, error) {
	c := l.locks.c
	l.ctx, l.cancel = context.WithCancelCause(l.values)
	l.extend(sent)
	if !c.work(func() { l.renew(sent) }) {
		l.cancel(ErrClosed)
		return nil, ErrClosed
	}
	return l, nil
}

// extend trusts the lock for two thirds of the TTL from before its request was sent, and returns the
// time left. The last third allows for a faster server clock, and lets the holder stop its work.
func (l *Lock) extend(sent time.Time) time.Duration {
	until := sent.Add(l.locks.ttl / 3 * 2)
	l.until.Store(&until)
	return time.Until(until)
}

// renew keeps the lock until its context ends. The timer does not depend on a call returning.
func (l *Lock) renew(sent time.Time) {
	c, ttl := l.locks.c, l.locks.ttl
	lose := func() { l.cancel(ErrLockLost) }
	expiry := time.AfterFunc(l.extend(sent), lose)
	defer expiry.Stop()
	defer context.AfterFunc(c.life, lose)()
	for next := sent.Add(ttl / 6); sleep(l.ctx, time.Until(next)); {
		l.locks.guard.maintain()
		sent = time.Now()
		switch held, err := l.run(l.ctx, renewLock, strconv.FormatInt(l.token, 10), ms(ttl)); {
		case err != nil:
			next = time.Now().Add(min(lockPoll, ttl/20))
		case held == 0:
			lose()
		default:
			expiry.Reset(l.extend(sent))
			next = sent.Add(ttl / 6)
		}
	}
}

// Token returns the fencing token, which is higher than that of every earlier holder of the lock.
// The server forgets a token after a few seconds, so that holds unless its clock is set back by more.
func (l *Lock) Token() int64 { return l.token }

// Context returns the context for the work that the lock guards. It has the values of Acquire's
// context. It ends on Release, and with the cause ErrLockLost before the lock can expire, when a renewal
// finds the lock missing, or when the client is closed.
func (l *Lock) Context() context.Context { return lockContext{l.ctx, l} }

// lockContext reads the clock in Err, because a process that was paused may run before its timers do.
type lockContext struct {
	context.Context
	lock *Lock
}

func (c lockContext) Err() error {
	if !time.Now().Before(*c.lock.until.Load()) {
		c.lock.cancel(ErrLockLost)
	}
	return c.Context.Err()
}

// Release ends the lock's context and frees the lock. It returns ErrLockLost if the lock was lost
// earlier. If ctx ends first, the release continues in the background for up to the TTL, or until
// the client is closed. Release can be called more than once.
func (l *Lock) Release(ctx context.Context) error {
	l.once.Do(func() {
		var lost error
		if l.Context().Err() != nil {
			lost = ErrLockLost
		}
		l.cancel(nil)
		l.startRelease(lost)
	})
	select {
	case <-l.released:
		return l.result
	case <-ctx.Done():
		return ctx.Err()
	}
}

// startRelease frees the lock in the background. If lost is not nil, it is the result.
func (l *Lock) startRelease(lost error) {
	finish := func(err error) {
		if l.result = lost; lost == nil {
			l.result = err
		}
		close(l.released)
	}
	if !l.locks.c.work(func() { finish(l.free()) }) {
		finish(ErrClosed)
	}
}

// free retries the release until the server confirms it, or the lock has had time to expire.
func (l *Lock) free() error {
	ctx, cancel := context.WithTimeout(l.values, l.locks.ttl)
	defer cancel()
	defer context.AfterFunc(l.locks.c.life, cancel)()
	refuseFor := "0"
	if l.doubt {
		refuseFor = ms(refusalMemory)
	}
	for first := true; ; first = false {
		freed, err := l.run(ctx, releaseLock, refuseFor)
		if err == nil && freed == 0 && first {
			return ErrLockLost
		}
		if err == nil || permanent(err) || !sleep(ctx, lockPoll) {
			return err
		}
	}
}

// Each script takes three keys: the lock, which holds "owner:token"; the last token; and a marker that
// the owner has given up. ARGV[1] is the owner. Each script can safely run twice.
var (
	// acquireLock takes the TTL and tokenMemory in ms. It returns the token, or 0 if the lock is taken.
	// A token is at least the server's time in us, so it rises even if the last token is lost or outdated.
	// After a loss it starts a second ahead, because the previous leader's clock may have been ahead.
	acquireLock = newScript(`
if redis.call('EXISTS', KEYS[3]) == 1 then return 0 end
local held = redis.call('GET', KEYS[1])
if held then
  local owner, token = string.match(held, '^(.*):(%d+)$')
  if owner ~= ARGV[1] then return 0 end
  redis.call('PEXPIRE', KEYS[1], ARGV[2])
  return token
end
local t = redis.call('TIME')
local now = t[1] * 1000000 + t[2]
local token = string.format('%.0f', math.max(now, (tonumber(redis.call('GET', KEYS[2])) or now + 1000000) + 1))
redis.call('SET', KEYS[2], token, 'PX', math.ceil((token - now) / 1000) + ARGV[3])
redis.call('SET', KEYS[1], ARGV[1] .. ':' .. token, 'PX', ARGV[2])
return token`)

	// renewLock takes the token and the TTL in ms. It returns 0 if the lock is lost.
	renewLock = newScript(`
if redis.call('GET', KEYS[1]) ~= ARGV[1] .. ':' .. ARGV[2] then return 0 end
return redis.call('PEXPIRE', KEYS[1], ARGV[3])`)

	// releaseLock takes the time in ms for which a delayed acquireLock of this owner must be refused.
	// It returns 0 if the owner did not hold the lock.
	releaseLock = newScript(`
local freed = 0
if string.match(redis.call('GET', KEYS[1]) or '', '^(.*):') == ARGV[1] then freed = redis.call('DEL', KEYS[1]) end
if ARGV[2] ~= '0' then redis.call('SET', KEYS[3], '', 'PX', ARGV[2]) end
return freed`)
)
