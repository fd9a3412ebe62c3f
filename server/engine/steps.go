package engine

// Bounds of one background step, chosen so that it takes some 0.1 ms, and holds a
// stripe for tens of microseconds.
const (
	expireStep   = 64
	maintainStep = 4
)

// Expire removes some of the entries that are due. True: there are more.
func (e *Engine) Expire(now int64) (more bool) {
	_, more = e.ks.ExpireStep(now, expireStep)
	return more
}

// Maintain compacts some pages, frees some of what was flushed, and evicts some of
// what is over the bound. True: there is more to do.
func (e *Engine) Maintain(now int64) (more bool) {
	busy := e.ks.Maintain(maintainStep)
	busy = e.ks.EnforceCutoffs(now) || busy
	return e.PerformEvictions(now) == EvictRunning && !e.EvictionPaused() || e.thin(now) || busy
}

// Compact is Maintain for a node that evicts nothing, since another one chooses what
// goes. True: there is more to do.
func (e *Engine) Compact(int64) (more bool) { return e.ks.Maintain(maintainStep) }

// thin lets some keys go of prefixes that are over their quotas, which may have been
// lowered. True: there are more.
func (e *Engine) thin(now int64) (more bool) {
	for range expireStep {
		if !e.ks.EvictCrowded(now) {
			return false
		}
	}
	return true
}

// Step does one bounded piece of background work. Without expire, expired
// entries stay, though nobody sees them. True: there is more to do now.
func (e *Engine) Step(now int64, expire bool) (more bool) {
	due := expire && e.Expire(now)
	return e.Maintain(now) || due
}
