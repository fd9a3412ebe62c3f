package stats

import (
	"math"
	"sync"
	"sync/atomic"
)

// What a slow log entry keeps of a command, as in Redis.
const (
	slowlogArgs  = 32
	slowlogBytes = 128
)

// LoggedCommand is one command that took long, or was large.
type LoggedCommand struct {
	ID     int64
	Time   int64    // unix seconds
	Amount int64    // microseconds, or bytes
	Args   []string // at most 32, each of at most 128 bytes and a remark
	Client string   // address
	Name   string   // as of CLIENT SETNAME
}

// CommandLog is the ring of the last commands that were over a threshold: of time in the slow
// log, of size in those of large requests and replies.
type CommandLog struct {
	threshold atomic.Int64 // microseconds, or bytes; negative: off
	mu        sync.Mutex
	nextID    int64           // guarded by mu
	max       int             // guarded by mu
	ring      []LoggedCommand // guarded by mu; oldest first
}

// Slow tells whether a command of ns nanoseconds belongs into the log. One
// atomic load: sessions ask after each command.
func (l *CommandLog) Slow(ns int64) bool {
	t := l.threshold.Load()
	return t >= 0 && ns >= t*1000
}

// Limit is the size above which a command belongs into the log.
func (l *CommandLog) Limit() int {
	if t := l.threshold.Load(); t >= 0 {
		return int(min(t, math.MaxInt))
	}
	return math.MaxInt
}

// Add logs a command. The arguments are copied.
func (l *CommandLog) Add(now, amount int64, args [][]byte, client, name string) {
	l.AddSaved(now, amount, SavedArgs(nil).Append(args), client, name)
}

// AddSaved logs the first command of args.
func (l *CommandLog) AddSaved(now, amount int64, args SavedArgs, client, name string) {
	e := LoggedCommand{Time: now, Amount: amount, Args: args.first(), Client: client, Name: name}
	l.mu.Lock()
	defer l.mu.Unlock()
	e.ID = l.nextID
	l.nextID++
	if l.max == 0 {
		return
	}
	l.ring = append(l.ring, e)
	l.trim()
}

// Get returns the newest n entries, newest first; all for n < 0.
func (l *CommandLog) Get(n int) []LoggedCommand {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n < 0 || n > len(l.ring) {
		n = len(l.ring)
	}
	out := make([]LoggedCommand, n)
	for i := range out {
		out[i] = l.ring[len(l.ring)-1-i]
	}
	return out
}

// Len is the number of entries held.
func (l *CommandLog) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.ring)
}

// Reset forgets all entries; identifiers go on.
func (l *CommandLog) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ring = nil
}

// SetThreshold sets the microseconds, or bytes, from which a command is logged; negative: none is.
func (l *CommandLog) SetThreshold(n int64) { l.threshold.Store(n) }

// SetMax sets how many commands are kept.
func (l *CommandLog) SetMax(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.max = max(n, 0)
	l.trim()
}

// trim drops the oldest entries over max. l.mu is held.
func (l *CommandLog) trim() {
	over := len(l.ring) - l.max
	if over <= 0 {
		return
	}
	clear(l.ring[:over])
	l.ring = l.ring[over:]
}
