package network

import (
	"net"
	"sync"

	"github.com/cachedserver/cached/server/internal/admit"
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
		n, err := st.readInTurn(buf, since)
		if !st.c.addBacklog(buf[:n]) {
			st.end(ErrInputLimit)
		}
		st.srv.granters[backlogInput].served(st.c)
		more = err == nil && st.stillBlocked(since)
		r.mu.Lock()
		if r.reading = more; r.err == nil {
			r.err = err
		}
		r.changed.Broadcast()
		r.mu.Unlock()
	}
}

// stillBlocked reports whether the write that began at since is still in progress.
func (st *stream) stillBlocked(since int64) bool {
	return since != 0 && st.c.blockedSince.Load() == since && !st.c.gone.Load()
}

// readInTurn waits until the backlog may grow, and reads. It returns 0 if the write that began at since ends first.
func (st *stream) readInTurn(buf []byte, since int64) (int, error) {
	for st.c.backlogNeedsTurn() {
		ended := make(chan struct{})
		if st.c.admitBacklog(int64(len(buf)), func(admit.State) { close(ended) }) == nil {
			break
		}
		if st.stillBlocked(since) { // the end of the write cancels the ticket
			<-ended
		}
		if !st.stillBlocked(since) {
			st.c.wait(backlogInput).cancel()
			return 0, nil
		}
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
