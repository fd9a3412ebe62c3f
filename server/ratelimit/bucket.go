package ratelimit

import "time"

// origin is the zero of a bucket's clock. Times are subtracted from it, so that the monotonic clock is used.
var origin = time.Now()

// bucket counts failures and forgives one each second. Its zero value is empty.
type bucket struct {
	count int           // failures that were not forgiven at the time since
	since time.Duration // after origin
}

// failures returns the number of failures that are not forgiven yet.
func (b *bucket) failures(now time.Time) int {
	if forgiven := int((now.Sub(origin) - b.since) / forgiveness); forgiven > 0 {
		b.count = max(b.count-forgiven, 0)
		b.since += time.Duration(forgiven) * forgiveness
	}
	return b.count
}

// add counts a failure.
func (b *bucket) add(now time.Time) {
	if b.failures(now) == 0 {
		b.since = now.Sub(origin)
	}
	b.count = min(b.count+1, most)
}

// delay returns how long the next attempt must wait.
func (b *bucket) delay(now time.Time) time.Duration {
	n := b.failures(now)
	if n < free {
		return 0
	}
	return min(shortest<<(n-free), longest)
}
