package group

import "context"

// permitted reports whether Options.Permit lets this replica run now.
func (g *Group) permitted() bool { return g.opts.Permit == nil || g.opts.Permit() }

// permittedIn reports whether this replica may lead in the term. A refusal is final for the term,
// because the state machine expects ErrNotLeader to be followed by a loss of leadership.
func (g *Group) permittedIn(term uint64) bool {
	if g.opts.Permit == nil {
		return true
	}
	if !g.opts.Permit() {
		g.refusedTerm.Store(term)
	}
	return g.refusedTerm.Load() != term
}

// endRefusedTerm ends a leadership that has lost its permit, and starts an election once the permit
// is back. Raft would never make a single voter step down.
func (g *Group) endRefusedTerm() {
	if g.permittedIn(g.Term()) {
		return
	}
	g.leadership.lost()
	ctx, cancel := context.WithTimeout(context.Background(), g.opts.Timings.Heartbeat)
	defer cancel()
	g.campaignNow(ctx) //nolint:errcheck // retried with the next heartbeat
}
