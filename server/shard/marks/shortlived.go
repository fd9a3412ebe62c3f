package marks

import "sync"

// The mark of a new key with a short TTL expires with the key, possibly before a mirror has sent the change. A mirror
// of invalidations must then sweep, because the other cluster may hold an older value with a longer TTL. So must any
// mirror during a rolling upgrade, when a key that is older than the mirror cannot be told from a new key.
//
// Each replica tracks these marks for itself, and no snapshot holds the result.

// shortLivedMarks summarizes the unconfirmed changes whose marks expire sooner than a tombstone.
type shortLivedMarks struct {
	mu sync.Mutex
	// Changes are added to newer, which becomes older when all mirrors have confirmed older. Guarded by mu.
	older, newer shortLives
}

// shortLives sums up some changes.
type shortLives struct {
	order    uint64 // of the last; 0: there is none
	earliest int64  // ms; when the first of their marks expires
}

// note records a change whose mark expires at expireAt.
func (u *shortLivedMarks) note(order uint64, expireAt int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.newer.order != 0 {
		expireAt = min(expireAt, u.newer.earliest)
	}
	u.newer = shortLives{order, expireAt}
}

// confirm is told that all mirrors have the changes up to one.
func (u *shortLivedMarks) confirm(order uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for u.older.order <= order && u.older.order+u.newer.order != 0 {
		u.older, u.newer = u.newer, shortLives{}
	}
}

// expired returns the order of the last change whose mark may have expired by now; 0: there is none.
func (u *shortLivedMarks) expired(now int64) (order uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, s := range []shortLives{u.older, u.newer} {
		if s.earliest <= now {
			order = max(order, s.order)
		}
	}
	return order
}
