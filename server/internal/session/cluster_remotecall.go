package session

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
)

// ServeRemoteCall runs a transaction or script for a session of another node, on a
// goroutine that may wait, and returns what it replied.
func (srv *Service) ServeRemoteCall(body []byte, home int, epoch, origin, seq uint64) (reply []byte, err error) {
	s := srv.allocSession(network.Detached(0), batch.ClientPort)
	defer s.claim.Finish()
	s.set(authenticated)
	first, ordinary, err := s.batch.Receive(body, home, epoch, origin, seq)
	if err != nil {
		return nil, err
	}
	defer s.push.AwaitPublished()

	var out protocol.Writer
	l := srv.contexts.Get().(*execContext)
	defer srv.giveBack(l)
	l.begin(s, &out, srv.clock.Millis())
	w := s.newWorkerCall(l)
	if !ordinary {
		s.batch.RunReceived(l.load(first.Cmd, first.Args))
		return s.batch.FinishReceived(&out)
	}
	l.call.Cmd, l.call.Args = first.Cmd, first.Args
	w.startBatch()
	if s.run(l, first.Cmd, first.Args); w.executed > 0 || request.RunsScript(first.Cmd) {
		s.noteSlowCall(first.Cmd, first.Args, l.call.Now, w.executed)
	}
	return s.batch.FinishReceived(&out)
}
