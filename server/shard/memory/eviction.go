package memory

import (
	"sync/atomic"

	"github.com/cachedserver/cached/server/store"
)

const (
	maxEvictions = 6 // of one partition, queued or in flight
	// A partition gives up its turn if no eviction has ended for evictionTimeout ms, for example behind a long
	// script, and for evictionBackoff ms after an eviction that freed nothing.
	evictionTimeout = 100
	evictionBackoff = 20
)

// Eviction is a request to a partition to free memory.
type Eviction struct {
	Bytes    int64
	Prefix   string // of the group; "" for the node's policy
	ForQuota bool   // otherwise it is for maxmemory
	Sweep    store.Sweep

	account *Account
	policy  string // the node's policy when the eviction began
	freed   atomic.Int64
}

// BeginEviction returns a new eviction, which counts as in progress until its End method is called.
func (a *Account) BeginEviction(bytes int64, prefix string) *Eviction {
	x := &Eviction{Bytes: bytes, Prefix: prefix, account: a, policy: a.c.ks.Policy()}
	a.choosing.Store(x)
	if a.evictions.Add(1) == 1 {
		a.progressAt.Store(nowMs())
	}
	return x
}

// Due returns the bytes to evict. It returns 0 if the policy has changed while the eviction was queued,
// because maxmemory may have risen with it.
func (x *Eviction) Due() int64 {
	if x.policy != x.account.c.ks.Policy() {
		return 0
	}
	return x.Bytes
}

// Chosen records the size of the victims, which counts as free from now on.
func (x *Eviction) Chosen(bytes int64) {
	x.freed.Store(bytes)
	x.account.c.evicted.Add(bytes)
	x.account.choosing.CompareAndSwap(x, nil)
	x.account.c.wake()
}

// Freed returns the size of the victims, or 0 if they are not chosen yet.
func (x *Eviction) Freed() int64 { return x.freed.Load() }

// End records that the eviction was applied, or that it failed with err.
func (x *Eviction) End(err error) {
	a := x.account
	a.progressAt.Store(nowMs())
	if err == nil && x.Sweep != store.NoSweep {
		a.c.sweptInVain.Store(x.Freed() == 0)
	} else if err != nil || x.Freed() == 0 {
		a.failedAt.Store(nowMs())
	}
	a.choosing.CompareAndSwap(x, nil)
	if a.evictions.Add(-1) == 0 {
		a.c.ks.SpareVictims(a.p)
	}
	a.c.wake()
}

// takesEviction reports whether another eviction may be queued now.
func (a *Account) takesEviction() bool {
	return a.choosing.Load() == nil && a.evictions.Load() < maxEvictions
}

// cannotEvict reports whether other partitions must evict in place of this one.
func (a *Account) cannotEvict(now int64) bool {
	return !a.part.CanEvict(now) || a.evictionStalled(now) || now-a.failedAt.Load() < evictionBackoff
}

func (a *Account) evictionStalled(now int64) bool {
	return a.evictions.Load() > 0 && now-a.progressAt.Load() > evictionTimeout
}
