package shop

import (
	"context"
	"time"

	"github.com/cachedserver/cached/client"
)

// Users a day are counted by a HyperLogLog: a key of at most 12 KB for each day, whoever comes how often, and
// off by about 1 % when they are many. It is in the cache only, for a week.
const usersKept = 7 * 24 * time.Hour

func (s *Shop) usersKey(day time.Time) string { return s.users + day.UTC().Format(time.DateOnly) }

// Seen notes that a user is here today.
func (s *Shop) Seen(user int64) {
	if s.client != nil {
		s.seen.add(user, 1)
	}
}

// flushUsers tells the cache. Who is not counted since it is away comes with his next page.
func (s *Shop) flushUsers(ctx context.Context) {
	by := s.seen.take()
	if len(by) == 0 {
		return
	}
	key := s.usersKey(time.Now())
	args := []any{"PFADD", key}
	for user := range by {
		args = append(args, user)
	}
	p := s.state.Pipeline()
	p.Do(args...)
	p.Do("PEXPIRE", key, usersKept.Milliseconds())
	if _, err := p.Exec(client.Idempotent(ctx)); err != nil {
		s.log.Debug("failed to count active users", "err", err)
	}
}

// UsersToday is about how many users were here today, by the clock of Greenwich.
func (s *Shop) UsersToday(ctx context.Context) (int64, error) {
	if s.client == nil {
		return 0, ErrNoCache
	}
	v, err := s.state.Do(ctx, "PFCOUNT", s.usersKey(time.Now()))
	if err != nil {
		return 0, err
	}
	return v.Int()
}
