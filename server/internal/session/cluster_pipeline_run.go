package session

import (
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/request"
)

// run runs all steps on a worker. If the log refuses a batch, for example for lack of memory, the remaining steps
// run one at a time, so that only the ones at fault fail.
func (p *pipeline) run(l *execContext) {
	if p.spread {
		p.runSpread(l)
		return
	}

	s, refused := p.session, false
	for steps := p.steps; len(steps) > 0; {
		n := 0
		for !refused && n < len(steps) && s.cluster.shards.SharesCommit(s.caller.DB(), steps[0].Keys[0], steps[n].Keys, s.caller.OneSlot()) {
			n++
		}
		if l.call.Now = s.srv.clock.Millis(); n > 1 {
			n = p.runTogether(l, steps[:n])
			refused = n == 0
		} else {
			p.runAlone(l, &steps[0])
			n = 1
		}
		for _, st := range steps[:n] {
			s.batch.Drop(st.Tx)
		}
		steps = steps[n:]
		s.claim.Finish()
	}
}

func (p *pipeline) runAlone(l *execContext, st *batch.Step) {
	if request.IsBlockingPop(st.Cmd) {
		return // the session reads it again
	}
	s, failures := p.session.session, l.out.Errors()
	if st.Tx != nil {
		s.batch.ExecTaken(l.load(st.Cmd, st.Args), st.Tx)
	} else {
		s.run(l, st.Cmd, st.Args)
	}
	if w := s.wait.call.Load().worker(); w != nil {
		st.Nanos, w.executed = w.executed, 0
	}
	if st.Reply = l.out.Drain(); l.out.Errors() != failures {
		st.Failure = l.out.LastErrorCode()
	} else if request.IsErrorReply(st.Reply) {
		st.Failure = request.CodeOf(st.Reply)
	}
}

// runTogether submits steps as one batch, and returns how many of them have a reply.
func (p *pipeline) runTogether(l *execContext, steps []batch.Step) (n int) {
	var putBack func([]byte)
	if last := &steps[len(steps)-1]; request.IsBlockingPop(last.Cmd) {
		putBack = p.session.putBackLater(pop{cmd: last.Cmd, args: last.Args})
	}
	return p.session.batch.RunSteps(l.load(steps[0].Cmd, steps[0].Args), steps, putBack)
}
