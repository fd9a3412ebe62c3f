package shop

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
)

// The leaderboard is a sorted set of photos by how much they are looked at and
// bought. It is in the cache only; one that was lost begins with what was sold.
const (
	board     = "board:photos"
	saleScore = 25
)

// counts are what was looked at, and who looked, since the last flush: a page view is a
// count in this process, not a command.
type counts struct {
	mu sync.Mutex
	by map[int64]int64
}

func (v *counts) add(photo, n int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.by == nil {
		v.by = map[int64]int64{}
	}
	v.by[photo] += n
}

func (v *counts) take() map[int64]int64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	by := v.by
	v.by = nil
	return by
}

// Viewed notes that a photo was looked at.
func (s *Shop) Viewed(photo int64) { s.viewed(photo, 1) }

func (s *Shop) viewed(photo, n int64) {
	if s.client != nil { // else there is nobody to tell
		s.views.add(photo, n)
	}
}

func (s *Shop) flushViews(ctx context.Context) {
	by := s.views.take()
	if len(by) == 0 {
		return
	}
	p := s.client.Pipeline()
	for id, n := range by {
		p.Do("ZINCRBY", s.board, n, id)
	}
	if _, err := p.Exec(ctx); err != nil {
		s.log.Debug("failed to add photo views to the leaderboard", "err", err)
	}
}

// Ranked is a place on the leaderboard.
type Ranked struct {
	Card  database.Card
	Score int64
}

// boardTimeout is how long a page waits for the leaderboard before it omits it.
const boardTimeout = 500 * time.Millisecond

// Leaders returns the first places; none while the cache is away, or not there yet.
func (s *Shop) Leaders(ctx context.Context, places int) []Ranked {
	if s.client == nil {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, boardTimeout)
	defer cancel()
	answer, err := s.client.Do(limited, "ZREVRANGE", s.board, 0, places-1, "WITHSCORES")
	if err != nil {
		return nil
	}
	ids, scores := ranking(answer)
	if len(ids) == 0 {
		s.seedBoard(ctx)
		return nil
	}
	cards, err := s.readCards(ctx, ids)
	if err != nil {
		return nil
	}
	var ranks []Ranked
	for i, id := range ids {
		if c, ok := cards[id]; ok {
			ranks = append(ranks, Ranked{c, scores[i]})
		}
	}
	return ranks
}

// ranking reads members and scores, which come in pairs or, by RESP2, in a row.
func ranking(v client.Value) (ids []string, scores []int64) {
	all, _ := v.Array()
	var flat []client.Value
	for _, e := range all {
		if pair, err := e.Array(); err == nil && len(pair) == 2 {
			flat = append(flat, pair...)
		} else {
			flat = append(flat, e)
		}
	}
	for i := 0; i+1 < len(flat); i += 2 {
		id, _ := flat[i].Text()
		score, _ := flat[i+1].Float()
		ids, scores = append(ids, id), append(scores, int64(score))
	}
	return ids, scores
}

func (s *Shop) readCards(ctx context.Context, ids []string) (map[string]database.Card, error) {
	if !s.bypasses(ctx) {
		return s.cards.GetOrLoadMany(ctx, ids, s.loadCards)
	}
	loaded, err := s.loadCards(ctx, ids)
	cards := map[string]database.Card{}
	for id, c := range loaded {
		cards[id] = c.Value
	}
	return cards, err
}

func (s *Shop) loadCards(ctx context.Context, ids []string) (map[string]client.Loaded[database.Card], error) {
	numbers := make([]int64, len(ids))
	for i, id := range ids {
		numbers[i], _ = strconv.ParseInt(id, 10, 64)
	}
	cards, err := s.db.PhotoCards(ctx, numbers)
	loaded := make(map[string]client.Loaded[database.Card], len(cards))
	for id, c := range cards {
		loaded[strconv.FormatInt(id, 10)] = client.Loaded[database.Card]{Value: c, Tags: []string{userTag(c.Artist)}}
	}
	return loaded, err
}

// seedBoard begins the leaderboard. NX keeps two that begin it from counting twice.
func (s *Shop) seedBoard(ctx context.Context) {
	sold, err := s.db.BestSellers(ctx, 50)
	if err != nil || len(sold) == 0 {
		return
	}
	args := []any{"ZADD", s.board, "NX"}
	for id, n := range sold {
		args = append(args, n, id)
	}
	if _, err := s.client.Do(client.Idempotent(ctx), args...); err != nil {
		s.log.DebugContext(ctx, "failed to initialize the leaderboard", "err", err)
	}
}
