package ops

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/browser"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/picture"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// subjects are what is photographed, with title and place.
var subjects = [][3]string{
	{"ridges", "Paper Ridges", "Dolomites"}, {"peaks", "Late Snowline", "Jotunheimen"}, {"sea", "Slow Tide", "Skagen"},
	{"dunes", "Drifting Sand", "Texel"}, {"aurora", "Polar Veil", "Senja"}, {"forest", "Damp Pines", "Bohemia"}, {"city", "Lit Towers", "Osaka"},
}

// A few pictures are uploaded in each stage, to see how long their photographer waits for an
// answer.
const (
	uploadsAStage = 4
	uploadEvery   = 3 * time.Second
)

// photograph uploads pictures as long as there are visitors, until ctx ends.
func (s *Server) photograph(ctx context.Context) {
	tick := time.NewTicker(uploadEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		stage := s.settledStage()
		if stage == 0 || s.visitors.rate.Load() == 0 || s.uploads(stage) >= uploadsAStage {
			continue
		}
		took, err := s.upload(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			s.log.Warn("a simulated photo upload failed", "err", err)
		} else if s.settledStage() == stage {
			s.mu.Lock()
			r := s.results[stage]
			r.uploads = append(r.uploads, took)
			s.results[stage] = r
			s.mu.Unlock()
		}
	}
}

func (s *Server) uploads(stage int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.results[stage].uploads)
}

// photographer returns the browser of a user who has signed in.
func (s *Server) photographer(ctx context.Context) (*browser.Browser, error) {
	b := browser.New(s.visitors.site(1))
	person := 1 + rand.IntN(database.People()-1) // the first account is left to the person who tries the site
	return b, b.SignIn(ctx, database.HandleOf(person), stack.Password)
}

func (s *Server) upload(ctx context.Context) (time.Duration, error) {
	b, err := s.photographer(ctx)
	if err != nil {
		return 0, err
	}
	subject := subjects[rand.IntN(len(subjects))]
	jpeg, err := picture.JPEG(subject[0], rand.Int64N(1<<40), 1200, 800)
	if err != nil {
		return 0, err
	}
	return b.Upload(ctx, subject[1], subject[2], jpeg)
}

// median is the one in the middle.
func median(list []time.Duration) time.Duration {
	if len(list) == 0 {
		return 0
	}
	list = slices.Clone(list)
	slices.Sort(list)
	return list[len(list)/2]
}
