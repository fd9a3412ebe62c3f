package network

import (
	"sync"
	"time"
)

// wakeups gives connections that are due in the same millisecond one timer. Each timer starts a goroutine when it
// fires, and the stacks of thousands would displace keys.
type wakeups struct {
	mu  sync.Mutex
	due map[int64][]*Conn // by time in ms
}

// WakeAfter calls Wake after about the given delay. Any goroutine may call it.
func (c *Conn) WakeAfter(delay time.Duration) {
	w, at := &c.srv.wakeups, c.srv.nowMs()+delay.Milliseconds()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.due == nil {
		w.due = make(map[int64][]*Conn)
	}
	if w.due[at] = append(w.due[at], c); len(w.due[at]) == 1 {
		time.AfterFunc(delay, func() { w.fire(at) })
	}
}

func (w *wakeups) fire(at int64) {
	w.mu.Lock()
	conns := w.due[at]
	delete(w.due, at)
	w.mu.Unlock()
	for _, c := range conns {
		c.Wake()
	}
}
