package placement

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
)

// standby turns the voter of a node that stands by into a learner.
func (v *view) standby() (Step, bool) {
	const why = "the replica's node is restarting"
	i := slices.IndexFunc(v.part.Replicas, func(r meta.Replica) bool { return r.Generation == v.part.Demoting })
	if i < 0 {
		i = slices.IndexFunc(v.part.Replicas, func(r meta.Replica) bool { return v.state.AwaitsDemotion(v.part, r.Node) })
	}
	if i < 0 || v.part.Fenced != 0 {
		return Step{}, false
	}
	r := &v.part.Replicas[i]
	switch s := v.server(r); {
	case s == nil || r.Node == v.group.Leader || !v.quorumWithout(r.Node, r.Generation):
		return Step{}, false
	case r.Role == meta.Voter:
		step, ok := v.commit(meta.SetRole, r, meta.Expelling, why)
		step.Command.Demote = true
		return step, ok
	case s.Voter:
		return v.order(Demote, *r, why)
	}
	return v.commit(meta.SetRole, r, meta.Learner, why)
}
