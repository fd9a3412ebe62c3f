package cluster

import (
	"sync"
	"time"
)

// logLimiter lets each distinct message through once per interval. The zero value is ready to use.
type logLimiter struct {
	mu     sync.Mutex // guards the fields below
	since  time.Time
	logged map[string]bool
}

func (l *logLimiter) allow(message string) bool {
	const interval, maxMessages = 10 * time.Minute, 1000
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.since) > interval || len(l.logged) == maxMessages {
		l.since, l.logged = time.Now(), map[string]bool{}
	}
	repeated := l.logged[message]
	l.logged[message] = true
	return !repeated
}
