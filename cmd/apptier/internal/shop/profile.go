package shop

import (
	"context"
	"errors"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
)

// This file is read-through caching for one page, a user's profile. The cache is made by client.NewCache in New.

// readProfile returns the profile from the cache. On a miss, one caller among all web servers runs the loader, and
// the others wait for its result.
func (s *Shop) readProfile(ctx context.Context, handle string) (database.Profile, error) {
	profile, _, err := s.profiles.GetOrLoad(ctx, handle, func(ctx context.Context) (client.Loaded[database.Profile], error) {
		p, err := s.db.Profile(ctx, handle, PerPage+1)
		if errors.Is(err, database.ErrNone) {
			err = client.ErrNotFound // this answer is cached too, but other errors are not
		}

		// The page shows the user's name, photos and sales. A change to any of them invalidates one of these tags.
		tags := []string{userTag(p.ID), portfolioTag(p.ID), salesTag(p.ID)}
		return client.Loaded[database.Profile]{Value: p, Tags: tags}, err
	})
	return profile, err
}

// writeProfile changes the database, and then invalidates the profile and all values with the given tags. Unlike a
// plain delete, Update also keeps a concurrent loader from caching the old row.
func (s *Shop) writeProfile(ctx context.Context, u database.User, outbox *database.Stain) error {
	commit := func(ctx context.Context) error {
		// The transaction also adds a row to the outbox. If this process dies before the invalidation, another one
		// finds the row and completes it. See change.go.
		return s.db.SetProfile(ctx, u, outbox)
	}
	return s.profiles.Update(ctx, u.Handle, commit, outbox.Tags...)
}
