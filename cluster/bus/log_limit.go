package bus

import (
	"maps"
	"sync"
	"time"
)

// LogLimiter limits warnings that peers can trigger. The zero value is ready to use.
type LogLimiter struct {
	mu     sync.Mutex // guards logged
	logged map[string]time.Time
}

// logAgain is how long a cause of refusal is not logged again.
const logAgain = 10 * time.Minute

// Allow reports whether to log the warning with the given key. It allows each key once per interval,
// and only a limited number of keys.
func (l *LogLimiter) Allow(key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if last, ok := l.logged[key]; ok && time.Since(last) < logAgain {
		return false
	}
	if len(l.logged) >= maxLogged {
		maps.DeleteFunc(l.logged, func(_ string, last time.Time) bool { return time.Since(last) >= logAgain })
	}
	if len(l.logged) >= maxLogged {
		return false
	}
	if l.logged == nil {
		l.logged = map[string]time.Time{}
	}
	l.logged[key] = time.Now()
	return true
}
