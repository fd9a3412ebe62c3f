package session

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
)

// To keep its order, a strict pipeline would wait for a commit at every change of partition. If it changes often, the
// session collects its data commands like the steps of cluster_pipeline.go, and runs them as one transaction instead.
// The transactions of concurrent connections share their commits.

// minSpreadRounds is the number of consecutive commits from which a two-phase commit is faster.
const minSpreadRounds = 4

// spreads reports whether a write begins a strict pipeline that is worth a transaction.
func (s clusterSession) spreads(l *execContext, cmd *command.Command, args [][]byte) bool {
	shards := s.cluster.shards
	if l.evictFirst || !s.ordersStrictKeys() || s.layout().Single() || !s.isSpreadStep(cmd, args) {
		return false
	}

	last, _ := shards.SolePartition(s.caller.DB(), cmd, args)
	rounds, size := 1, request.Size(args)
	for cmd, args := range s.upcoming(l) {
		size += request.Size(args)
		if size > maxPipelineBytes || !s.isSpreadStep(cmd, args) {
			return false
		}
		if p, one := shards.SolePartition(s.caller.DB(), cmd, args); p != last || !one {
			last, rounds = p, rounds+1
		}
		if rounds == minSpreadRounds {
			return true
		}
	}
	return false
}

// isSpreadStep reports whether a command can be part of such a transaction.
func (s clusterSession) isSpreadStep(cmd *command.Command, args [][]byte) bool {
	stale := cmd.Is(command.Read) && s.age != command.Newest && s.age != command.ByLease
	return !stale && s.usesNamedKeys(cmd) && s.hasStrictKey(cmd, args) && !s.cluster.shards.Spans(s.caller.DB(), cmd, args)
}

// runSpread runs all steps as one transaction. If that is refused, they run one at a time, so that only those at fault fail.
func (p *pipeline) runSpread(l *execContext) {
	s := p.session
	l.call.Now = s.srv.clock.Millis()
	done := s.batch.RunAsTransaction(l.load(p.steps[0].Cmd, p.steps[0].Args), p.steps)
	s.claim.Finish()
	for i := 0; !done && i < len(p.steps); i++ {
		l.call.Now = s.srv.clock.Millis()
		p.runAlone(l, &p.steps[i])
		s.claim.Finish()
	}
}
