package group

import (
	"context"
	"errors"
	"time"
)

// Seal makes this replica refuse proposals with ErrBusy until Unseal, also in later terms. It waits until the replica has
// applied its whole log, which must reach the given index, and returns the last position.
func (g *Group) Seal(ctx context.Context, index uint64) (Seed, error) {
	g.proposals.setSealed(true)
	for ; ctx.Err() == nil && !g.broken.Load(); time.Sleep(time.Millisecond) {
		drained := g.proposals.drained()
		if term, last := g.End(); drained && last >= max(index, 1) && g.Applied() == last {
			g.Announce()
			return Seed{Term: term, Index: last}, nil
		}
	}
	return Seed{}, errors.New("the replica has not caught up with its leader")
}

// Unseal undoes Seal, whether or not it has succeeded.
func (g *Group) Unseal() {
	g.proposals.setSealed(false)
	g.proposals.room()
}

func (p *proposals) setSealed(sealed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sealed = sealed
}

// Retire closes a sealed replica without finishing a snapshot that it is writing. It fails if the machine's state
// cannot be trusted.
func (g *Group) Retire() error {
	g.snapshots.givenUp.Store(true)
	g.Close() //nolint:errcheck // the machine and the synced log do not depend on it
	if g.broken.Load() || g.witness.Load() {
		return ErrBroken
	}
	return nil
}

// CampaignFirst starts the first election of a seeded group, unless one has already begun.
func (g *Group) CampaignFirst(ctx context.Context) error {
	if g.opts.Seed == nil || g.Term() != g.opts.Seed.Term {
		return nil
	}
	g.voteLease.noteTimeoutNow(g.opts.Seed.Term) // the group has no leader, and so no lease, in that term
	return g.campaignNow(ctx)
}
