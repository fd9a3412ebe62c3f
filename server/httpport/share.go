package httpport

import (
	"sync"
	"time"
)

// sharedFor is how long a result is reused after callers have overlapped.
const sharedFor = time.Second

// Share returns a function that calls compute, but shares the result once callers overlap, so that many viewers cost
// little more than a few. A lone caller always gets a new result. Callers must not modify it.
func Share[T any](compute func() (T, error)) func() (T, error) {
	var (
		mu       sync.Mutex // guards the variables below
		result   T
		err      error
		computed time.Time
		crowded  bool
	)
	return func() (T, error) {
		if !mu.TryLock() {
			mu.Lock()
			crowded = true
		}
		defer mu.Unlock()
		if !crowded || time.Since(computed) >= sharedFor {
			result, err = compute()
			computed, crowded = time.Now(), false
		}
		return result, err
	}
}
