package engine

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

// EvictStatus says whether a call that needs memory may run.
type EvictStatus uint8

const (
	// EvictOK: the node is within maxmemory.
	EvictOK EvictStatus = iota
	// EvictRunning: over the bound, and there is more to evict than one step may do.
	// The caller goes on asking, where waiting hurts nobody.
	EvictRunning
	// EvictFailed: over the bound, and the policy lets nothing go.
	EvictFailed
)

// victims is how many entries one PerformEvictions takes at most. One costs about
// 0.3 us, so a step stays well under the loop's millisecond.
const victims = 512

// garbageCost is how many victims a step of freeing garbage counts as.
const garbageCost = 32

// PerformEvictions evicts until the node is within maxmemory, at most one step's worth.
// Called with no stripe locked, since a victim may live in any.
func (e *Engine) PerformEvictions(now int64) EvictStatus {
	if e.ks.Over() <= 0 {
		return EvictOK
	}
	return e.evictStep(now)
}

func (e *Engine) evictStep(now int64) EvictStatus {
	for left := victims; left > 0; left-- {
		if e.ks.HasGarbage() {
			left -= garbageCost
		}
		if status, paced := e.pace(); paced {
			return status
		}
		if e.ks.AtFloor() {
			if !e.ks.FreeDead(now) {
				return e.statusAtFloor()
			}
		} else if !e.ks.EvictIf(now, func() bool { return e.ks.Over() > 0 }) && e.ks.Over() > 0 {
			return EvictFailed
		}
		if e.ks.Over() <= 0 {
			return EvictOK
		}
	}
	return EvictRunning
}

// EnforceQuotas evicts for a write within the quotas of its keys' prefixes, each by at most
// one step's worth of the prefix's own keys. EvictFailed: full is a prefix that has no
// room. Called with no stripe locked.
func (e *Engine) EnforceQuotas(now int64, db int, cmd *command.Command, args [][]byte) (status EvictStatus, full string) {
	for _, n := range e.AddQuotaNeeds(make([]QuotaNeed, 0, 2), 0, db, cmd, args) {
		if status, full = e.enforceQuota(now, n); status != EvictOK {
			break
		}
	}
	if status == EvictFailed {
		e.ks.Refused(full)
	}
	return status, full
}

func (e *Engine) enforceQuota(now int64, n QuotaNeed) (EvictStatus, string) {
	needed := func() bool {
		fit, _ := e.ks.Fit(n.db, n.key, n.Bytes)
		return fit != store.Fits
	}
	for left := victims; left > 0; left-- {
		fit, prefix := e.ks.Fit(n.db, n.key, n.Bytes)
		switch {
		case fit == store.Fits:
			return EvictOK, ""
		case e.ks.FreeGarbage(now): // it counts against its quota until it is freed
			left -= garbageCost
		case fit == store.Full, !e.ks.EvictPrefixIf(prefix, now, needed):
			return EvictFailed, prefix
		}
	}
	return EvictRunning, ""
}

// NeedOf is the memory by which a call is judged beforehand: its arguments, as one key
// is charged for them.
func NeedOf(args [][]byte) (need int64) {
	for _, a := range args[1:] {
		need += int64(len(a))
	}
	return need + perKey
}

// perKey is what the store charges for a key beside its bytes.
const perKey = 32
