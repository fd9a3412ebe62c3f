package shop

import (
	"context"
	"errors"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/database"
)

// ErrPurgePending means that a purge is stored, and that a region will apply it when the region is available.
var ErrPurgePending = errors.New("some regions have not applied the CDN purge yet")

const purgeTimeout = 5 * time.Second

// Purge invalidates a cached file and then the edge's responses with the given tag, and waits until all regions have
// done so. The request travels through the outbox, which keeps this order, so an edge cannot fetch the old file again.
func (s *Shop) Purge(ctx context.Context, file, tag string) error {
	stain := &database.Stain{Cache: "image", Key: file, Tags: []string{tag}}
	if err := s.db.Broadcast(ctx, stain); err != nil {
		return err
	}
	for began := time.Now(); time.Since(began) < purgeTimeout; time.Sleep(repairEvery / 5) {
		if pending, err := s.db.Pending(ctx, *stain); err != nil || !pending {
			return err
		}
	}
	return ErrPurgePending
}
