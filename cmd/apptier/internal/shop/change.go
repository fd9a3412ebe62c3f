package shop

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
)

// invalidator is what a change needs of a Cache, whatever it holds.
type invalidator interface {
	Update(ctx context.Context, id string, commit func(context.Context) error, tags ...string) error
	Invalidate(ctx context.Context, ids ...string) error
}

// cacheOf returns the Cache that a stain names.
func (s *Shop) cacheOf(name string) invalidator {
	switch name {
	case "photo":
		return s.photos
	case "profile":
		return s.profiles
	case "image":
		return s.images
	case "generation":
		return s.generations
	case "revoked":
		return s.revoked
	}
	return nil
}

// change runs commit, which writes the stain along, with the value fenced. Once
// the cache was surely told, the stain is taken out of the outbox; else it stays
// for Run to see to.
func (s *Shop) change(ctx context.Context, stain *database.Stain, commit func(context.Context) error) error {
	if s.client == nil {
		return commit(ctx)
	}
	return s.settle(ctx, stain, s.cacheOf(stain.Cache).Update(ctx, stain.Key, commit, stain.Tags...))
}

// settle takes the result of Cache.Update, and deletes the outbox row if the cache has been invalidated.
func (s *Shop) settle(ctx context.Context, stain *database.Stain, err error) error {
	if errors.Is(err, client.ErrInvalidate) {
		s.log.WarnContext(ctx, "database update committed, but cache invalidation failed; it will be retried from the outbox table", "cache", stain.Cache, "key", stain.Key, "err", err)
		return nil
	}
	if err == nil && stain.ID != 0 {
		s.clean(ctx, *stain)
	}
	return err
}

// CrashAfterCommit ends the process between the next commit and its invalidation; drills do.
func (s *Shop) CrashAfterCommit() {
	s.log.Warn("this process will crash on purpose after its next database commit")
	s.db.CrashAfterCommit()
}

func (s *Shop) clean(ctx context.Context, stain database.Stain) {
	if err := s.db.Cleaned(context.WithoutCancel(ctx), stain); err != nil {
		s.log.WarnContext(ctx, "a cache invalidation succeeded, but its row could not be deleted from the outbox table; the invalidation will be repeated", "err", err) // it is told once more
	}
}

// SetProfile changes a user's name, city and biography. It also invalidates all searches, because the new name
// can match searches whose results did not include the user before.
func (s *Shop) SetProfile(ctx context.Context, u database.User) error {
	stain := &database.Stain{Cache: "profile", Key: u.Handle, Tags: []string{userTag(u.ID), searchTag}}
	if s.client == nil {
		return s.db.SetProfile(ctx, u, stain)
	}
	return s.settle(ctx, stain, s.writeProfile(ctx, u, stain))
}

// EndSessions revokes a user's signed tokens.
func (s *Shop) EndSessions(ctx context.Context, user int64) error {
	stain := &database.Stain{Cache: "generation", Key: strconv.FormatInt(user, 10)}
	return s.change(ctx, stain, func(ctx context.Context) error { return s.db.NextGeneration(ctx, user, stain) })
}

// Revoke revokes one signed token, which expires at the given time at the latest.
func (s *Shop) Revoke(ctx context.Context, id string, expires time.Time) error {
	stain := &database.Stain{Cache: "revoked", Key: id}
	return s.change(ctx, stain, func(ctx context.Context) error { return s.db.Revoke(ctx, id, expires, stain) })
}

// Buy sells a licence. That a photo is sold out is never taken back, so a cached
// photo that says so spares the database a transaction (but who asks twice is told
// what he was told before); that there are some left is for the database to say.
func (s *Shop) Buy(ctx context.Context, request string, photo, buyer int64) error {
	p, err := s.Photo(ctx, photo)
	if err != nil {
		return err
	}
	// This read also detects an unavailable shard. A failed Update would invalidate the cached photo, which
	// visitors need for as long as the shard is down.
	if ordered, err := s.db.Ordered(ctx, request, photo); ordered || err != nil {
		return err
	}
	if p.Left() <= 0 {
		return ErrSoldOut
	}
	stain := &database.Stain{Cache: "photo", Key: strconv.FormatInt(photo, 10), Tags: []string{salesTag(p.Artist)}}
	err = s.change(ctx, stain, func(ctx context.Context) error { return s.db.Buy(ctx, request, photo, buyer, stain) })
	if err == nil {
		s.viewed(photo, saleScore)
	}
	return err
}

// How often the outbox is looked into, and how old what is found there must be:
// who wrote it is given the time to see to it.
const (
	repairEvery = 250 * time.Millisecond
	repairAfter = 500 * time.Millisecond
)

// Run tells the cache what others died over, and what was looked at and by how
// many, until ctx ends.
func (s *Shop) Run(ctx context.Context) {
	if s.client == nil {
		return
	}
	tick := time.NewTicker(repairEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		s.repair(ctx)
		s.flushViews(ctx)
		s.flushUsers(ctx)
	}
}

func (s *Shop) repair(ctx context.Context) {
	stains, err := s.db.Outbox(ctx, repairAfter)
	if err != nil { // the other shards may still have returned theirs
		s.log.Warn("cannot read pending cache invalidations; will retry", "err", err)
	}
	for _, st := range stains {
		if err := s.tell(ctx, st); err != nil {
			s.log.Warn("cache invalidation failed; will retry", "cache", st.Cache, "key", st.Key, "err", err)
			return
		}
		s.clean(ctx, st)
		s.log.Info("completed a delayed cache invalidation", "cache", st.Cache, "key", st.Key)
	}
}

func (s *Shop) tell(ctx context.Context, st database.Stain) error {
	if k := s.cacheOf(st.Cache); k != nil {
		if err := k.Invalidate(ctx, st.Key); err != nil {
			return err
		}
	}
	return s.client.InvalidateTags(ctx, st.Tags...)
}
