package network

import (
	"context"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
)

const (
	// closeInputTime is how long Close continues to read commands. A client that always has another command on
	// its way would otherwise be served until the timeout, and would then lose the replies in flight.
	closeInputTime = time.Second
	// lingerTimeout limits how long a socket stays open after its last reply was written.
	lingerTimeout = 5 * time.Second
	// lingerQuiet is the time without input after which a client is assumed to have stopped sending.
	lingerQuiet = 100 * time.Millisecond
)

// Close stops accepting, lets every connection finish the commands it has
// wholly received, sends their replies and closes it. Connections that are parked, or
// whose client does not read, are cut when ctx ends; its error is then
// returned.
func (s *Server) Close(ctx context.Context) error {
	s.mu.Lock()
	if s.closing {
		s.mu.Unlock()
		return ErrClosed
	}
	s.closing = true
	for sock := range s.handshaking {
		_ = sock.Close()
	}
	if len(s.conns) == 0 {
		close(s.empty)
	}
	s.mu.Unlock()
	s.StopListening()
	defer time.AfterFunc(closeInputTime, func() { s.discardsInput.Store(true) }).Stop()
	defer context.AfterFunc(ctx, func() { s.closeExpired.Store(true) })()
	s.drain()
	err := s.awaitEmpty(ctx)
	close(s.stopping)
	for _, l := range s.loops {
		l.do(l.end)
	}
	s.running.Wait()
	return err
}

// StopListening begins a shutdown by closing all endpoints. Existing connections are served until Close.
func (s *Server) StopListening() {
	s.stopsListening.Store(true)
	s.mu.Lock()
	endpoints := s.endpoints
	s.endpoints = nil
	s.mu.Unlock()
	for _, e := range endpoints {
		e.stop()
	}
}

// drain closes the connections that have nothing to do, now or when that is
// so.
func (s *Server) drain() {
	for _, l := range s.loops {
		l.do(l.drain)
	}
	for _, c := range s.all() {
		if st, ok := c.thread.(*stream); ok {
			c.Post(func(*Conn) { st.draining = true })
		}
	}
}

func (s *Server) awaitEmpty(ctx context.Context) error {
	select {
	case <-s.empty:
		return nil
	case <-ctx.Done():
	}
	for _, c := range s.all() {
		c.Kill(ErrClosed)
	}
	<-s.empty
	return errtext.Classify(ErrClosed, errtext.WaitingFor("clients to finish", ctx.Err()))
}
