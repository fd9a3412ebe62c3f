package network

import (
	"net"
	"sync"
	"time"
)

// streamReader lets two goroutines read a stream's socket in turn: its own, and one that fills the
// backlog while the stream's thread is blocked in a write.
type streamReader struct {
	mu      sync.Mutex
	changed sync.Cond // reading has ended, or the backlog has grown
	reading bool      // a goroutine has the socket
	err     error     // what ended the input behind the backlog
}

// receive returns the next bytes: of the backlog, or from the socket.
func (st *stream) receive(buf []byte) (int, error) {
	r := &st.reader
	r.mu.Lock()
	defer r.mu.Unlock()
	for {
		if n := st.c.takeBacklog(buf); n > 0 {
			return n, nil
		}
		if r.err != nil {
			return 0, r.err
		}
		if !r.reading {
			break
		}
		r.changed.Wait()
	}
	r.reading = true
	r.mu.Unlock()
	n, err := st.sock.Read(buf)
	r.mu.Lock()
	r.reading = false
	return n, err
}

// beginBacklog has a stream that has stalled read, unless somebody does.
func (st *stream) beginBacklog() {
	r := &st.reader
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.reading && r.err == nil {
		r.reading = true
		go st.readBacklog(st.c.blockedSince.Load())
	}
}

// readBacklog fills the backlog for as long as the write lasts that began at since.
func (st *stream) readBacklog(since int64) {
	r, buf := &st.reader, make([]byte, busyRead)
	for more := true; more; {
		n, err := st.readInTurn(buf)
		if !st.c.addBacklog(buf[:n]) {
			st.end(ErrInputLimit)
		}
		more = err == nil && since != 0 && st.c.blockedSince.Load() == since && !st.c.gone.Load()
		r.mu.Lock()
		if r.reading = more; r.err == nil {
			r.err = err
		}
		r.changed.Broadcast()
		r.mu.Unlock()
	}
}

// readInTurn reads for the backlog, or pauses and returns 0 if the backlog may not grow.
func (st *stream) readInTurn(buf []byte) (int, error) {
	if st.c.backlogNeedsTurn() && !st.c.takeBacklogTurn() {
		time.Sleep(st.srv.backlogTurns.retryDelay(st.c))
		return 0, nil
	}
	n, err := st.sock.Read(buf)
	st.c.active.Store(st.srv.nowMs())
	return n, err
}

// endBacklog waits until nobody reads the socket, which is closed.
func (st *stream) endBacklog() {
	r := &st.reader
	r.mu.Lock()
	defer r.mu.Unlock()
	r.err = net.ErrClosed
	for r.reading {
		r.changed.Wait()
	}
}
