package stack

import (
	"context"

	"github.com/cachedserver/cached/cmd/apptier/internal/database"
)

// Database returns the stack's own connection to the database and its shards.
func (s *Stack) Database() *database.DB { return s.db }

// Reshard adds shards until there are at least count. It also finishes a move that was interrupted.
func (s *Stack) Reshard(ctx context.Context, count int) error {
	s.resharding.Lock()
	defer s.resharding.Unlock()
	return database.Reshard(ctx, database.Options{File: s.DB}, count)
}

// endOutages brings back the shards that an earlier run took offline.
func (s *Stack) endOutages(ctx context.Context) error {
	count, err := s.db.ShardCount(ctx)
	for n := 1; err == nil && n <= count; n++ {
		err = s.db.SetOffline(ctx, n, false)
	}
	return err
}
