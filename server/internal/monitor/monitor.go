// Package monitor implements MONITOR, which streams the commands that a node runs to its clients.
package monitor

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
)

// Watcher is a connection that receives the stream. Its dynamic type must be comparable.
type Watcher interface {
	// Send queues a line without blocking. Any goroutine may call it.
	Send(line []byte)
}

// Feed is the set of a node's monitors. The zero value is empty.
type Feed struct {
	n        atomic.Int32 // len(watchers)
	mu       sync.Mutex   // also gives all monitors the same order of lines, so that they can share them
	watchers []Watcher    // guarded by mu
}

// Active reports whether there are monitors. It is called for every command and must stay inlinable.
func (f *Feed) Active() bool { return f.n.Load() != 0 }

func (f *Feed) add(w Watcher) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.watchers = append(f.watchers, w)
	f.n.Store(int32(len(f.watchers)))
}

// Remove stops sending to a watcher.
func (f *Feed) Remove(w Watcher) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.watchers = slices.DeleteFunc(f.watchers, func(o Watcher) bool { return o == w })
	f.n.Store(int32(len(f.watchers)))
}

// Shows reports whether monitors see a command after it has run.
func Shows(cmd *command.Command) bool { return !cmd.Is(command.SkipMonitor) && !cmd.Is(command.Admin) }

// Send sends a command to all monitors. The caller must have redacted its secrets.
func (f *Feed) Send(db int, source string, args [][]byte) {
	line := formatLine(time.Now(), db, source, args)
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.watchers {
		w.Send(line)
	}
}

// Conn is the calling connection.
type Conn interface {
	// BecomeMonitor marks the connection as a monitor. It returns false if it already was one.
	BecomeMonitor() (Watcher, bool)
}

// Handler runs MONITOR for one connection.
type Handler struct {
	Feed *Feed
	Conn Conn
}

// Commands returns MONITOR.
func Commands() []admin.Command[Handler] {
	return []admin.Command[Handler]{{Command: command.Command{
		Name: "MONITOR", Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Summary: "Streams every command that the node runs.",
		Flags:   admin.Flags,
	}, Run: Handler.monitor}}
}

func (h Handler) monitor(c *engine.Call) {
	if w, ok := h.Conn.BecomeMonitor(); ok {
		h.Feed.add(w)
	}
	c.Out.OK()
}
