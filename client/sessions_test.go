package client_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
)

type basket struct{ Items []string }

func baskets(c *client.Client, p client.SessionPolicy) *client.Sessions[basket] {
	return client.NewSessions(c, "session", client.JSON[basket](), p)
}

// clocked runs a test in the worlds whose clock it moves: what must happen before a time's end
// depends on the machine elsewhere.
func clocked(t *testing.T, test func(t *testing.T, w world)) {
	worlds(t, func(t *testing.T, w world) {
		if w.srv != nil {
			test(t, w)
		}
	})
}

func gone(t *testing.T, what string, err error) {
	t.Helper()
	if !errors.Is(err, client.ErrNotFound) {
		t.Fatalf("%s: %v, want ErrNotFound", what, err)
	}
}

func TestASessionKeepsItsValueUntilItEnds(t *testing.T) {
	t.Parallel()
	worlds(t, func(t *testing.T, w world) {
		s := baskets(w.dial(t), client.SessionPolicy{})
		token, err := s.Start(timeout(t), "ann:\x00é", basket{})
		must(t, err)
		var all sync.WaitGroup
		for range 5 {
			all.Go(func() {
				if err := s.Update(timeout(t), token, func(b *basket) error { b.Items = append(b.Items, "lamp"); return nil }); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		found, err := s.Get(timeout(t), token)
		if err != nil || found.User != "ann:\x00é" || len(found.Value.Items) != 5 || found.Begun.IsZero() {
			t.Fatalf("got %+v, %v", found, err)
		}
		must(t, s.End(timeout(t), token))
		_, err = s.Get(timeout(t), token)
		gone(t, "after End", err)
		gone(t, "Update after End", s.Update(timeout(t), token, func(*basket) error { return nil }))
		for _, none := range []string{"", "no token", token + "A", strings.Repeat("A", len(token))} {
			_, err := s.Get(timeout(t), none)
			gone(t, none, err)
			must(t, s.End(timeout(t), none))
		}
	})
}

func TestASessionLastsWhileItIsUsed(t *testing.T) {
	t.Parallel()
	clocked(t, func(t *testing.T, w world) {
		s := baskets(w.dial(t), client.SessionPolicy{TTL: 2 * w.unit, MaxAge: 5 * w.unit})
		used, err := s.Start(timeout(t), "ann", basket{})
		must(t, err)
		idle, err := s.Start(timeout(t), "ann", basket{})
		must(t, err)
		for range 3 {
			w.pass(w.unit)
			_, err := s.Get(timeout(t), used)
			must(t, err)
		}
		_, err = s.Get(timeout(t), idle)
		gone(t, "one that was not used", err)
		w.pass(2*w.unit + w.unit/100)
		_, err = s.Get(timeout(t), used)
		gone(t, "one that has reached MaxAge", err)
	})
}

func TestMostUsesOfASessionWriteNothing(t *testing.T) {
	t.Parallel()
	worlds(t, func(t *testing.T, w world) {
		c := w.dial(t)
		s := baskets(c, client.SessionPolicy{TTL: 10 * time.Hour})
		token, err := s.Start(timeout(t), "ann", basket{})
		must(t, err)
		before := c.Stats().Commands
		for range 10 {
			_, err := s.Get(timeout(t), token)
			must(t, err)
		}
		equal(t, "commands of ten uses", c.Stats().Commands-before, 20)
	})
}

func TestEndAllEndsWhatHasBegun(t *testing.T) {
	t.Parallel()
	worlds(t, func(t *testing.T, w world) {
		s := baskets(w.dial(t), client.SessionPolicy{})
		start := func(user string) string {
			token, err := s.Start(timeout(t), user, basket{})
			must(t, err)
			return token
		}
		old, other := start("ann"), start("bob")
		rotated, err := s.Rotate(timeout(t), old)
		must(t, err)
		must(t, s.EndAll(timeout(t), "ann"))
		anew := start("ann")
		for _, token := range []string{old, rotated} {
			_, err := s.Get(timeout(t), token)
			gone(t, "after EndAll", err)
			_, err = s.Rotate(timeout(t), token)
			gone(t, "Rotate after EndAll", err)
		}
		for _, token := range []string{other, anew} {
			_, err := s.Get(timeout(t), token)
			must(t, err)
		}
	})
}

func TestRotateEndsTheOldTokenAfterItsGrace(t *testing.T) {
	t.Parallel()
	clocked(t, func(t *testing.T, w world) {
		s := baskets(w.dial(t), client.SessionPolicy{TTL: 100 * w.unit, Grace: w.unit})
		old, err := s.Start(timeout(t), "ann", basket{[]string{"lamp"}})
		must(t, err)
		anew, err := s.Rotate(timeout(t), old)
		must(t, err)
		for _, token := range []string{old, anew} {
			found, err := s.Get(timeout(t), token)
			if err != nil || len(found.Value.Items) != 1 {
				t.Fatalf("right after Rotate: %+v, %v", found, err)
			}
		}
		must(t, s.Update(timeout(t), old, func(b *basket) error { b.Items = nil; return nil }))
		if found, err := s.Get(timeout(t), anew); err != nil || found.Value.Items != nil {
			t.Fatalf("after a change by the old token: %+v, %v", found, err)
		}
		w.pass(w.unit + w.unit/100)
		_, err = s.Get(timeout(t), anew)
		must(t, err)
		_, err = s.Get(timeout(t), old)
		gone(t, "the old token", err)
		last, err := s.Rotate(timeout(t), anew)
		must(t, err)
		must(t, s.End(timeout(t), anew))
		_, err = s.Get(timeout(t), last)
		gone(t, "after End by the token before", err)
	})
}

// Earlier releases rotate a token without storing a salt.
func TestRotateKeepsTheTokenThatAnEarlierReleaseIssued(t *testing.T) {
	t.Parallel()
	clocked(t, func(t *testing.T, w world) {
		ctx, c := timeout(t), w.dial(t)
		s := baskets(c, client.SessionPolicy{})
		old, err := s.Start(ctx, "ann", basket{})
		must(t, err)
		first, err := s.Rotate(ctx, old)
		must(t, err)
		for key, err := range c.Scan(ctx, "*:salt") {
			must(t, err)
			_, err = c.Del(ctx, key)
			must(t, err)
		}
		second, err := s.Rotate(ctx, old)
		must(t, err)
		third, err := s.Rotate(ctx, old)
		must(t, err)
		equal(t, "token of a repeated Rotate", third, second)
		w.pass(time.Hour)
		_, err = s.Get(ctx, old)
		gone(t, "the old token", err)
		for _, token := range []string{first, second} {
			_, err := s.Get(ctx, token)
			must(t, err)
		}
		must(t, s.End(ctx, second))
		_, err = s.Get(ctx, first)
		gone(t, "after End", err)
	})
}

func TestEndCanBeRetriedAfterAnyRoundTripFails(t *testing.T) {
	t.Parallel()
	servers(t, func(t *testing.T, w world) {
		s := baskets(w.dial(t, client.WithHook(interrupter{})), client.SessionPolicy{Grace: time.Hour})
		for failAt := 1; failAt <= 4; failAt++ {
			old, err := s.Start(timeout(t), "ann", basket{})
			must(t, err)
			fresh, err := s.Rotate(timeout(t), old)
			must(t, err)
			ctx, cancel := context.WithCancel(timeout(t))
			trips := 0
			err = s.End(context.WithValue(ctx, interrupter{}, func() {
				if trips++; trips == failAt {
					cancel()
				}
			}), old)
			if cancel(); err != nil {
				must(t, s.End(timeout(t), old))
			}
			_, err = s.Get(timeout(t), fresh)
			gone(t, "after End", err)
		}
	})
}

func TestReadingASessionCountsNoMiss(t *testing.T) {
	t.Parallel()
	clocked(t, func(t *testing.T, w world) {
		c := w.dial(t)
		misses := func() string {
			v, err := c.Do(t.Context(), "INFO", "stats")
			text, _ := v.Text()
			_, rest, found := strings.Cut(text, "keyspace_misses:")
			if err != nil || !found {
				t.Fatal(text, err)
			}
			return strings.Fields(rest)[0]
		}
		s := baskets(c, client.SessionPolicy{})
		token, err := s.Start(t.Context(), "ann", basket{})
		if err != nil {
			t.Fatal(err)
		}
		before := misses()
		for range 100 {
			if _, err := s.Get(t.Context(), token); err != nil {
				t.Fatal(err)
			}
		}
		if after := misses(); after != before {
			t.Errorf("keyspace_misses grew from %s to %s", before, after)
		}
	})
}

func TestMirroredSessionsOfOneUserDoNotEndEachOther(t *testing.T) {
	ctx := timeout(t)
	var clients [2]*client.Client
	var stores [2]*client.Sessions[string]
	var tokens [2]string
	for i := range stores {
		clients[i] = cachetest.NewServer(t).Client()
		stores[i] = client.NewSessions(clients[i], "s", client.Text(), client.SessionPolicy{Mirrored: true})
		token, err := stores[i].Start(ctx, "ann", "")
		must(t, err)
		tokens[i] = token
	}
	mirror := func() { // the later writes win
		for key, err := range clients[1].Scan(ctx, "*") {
			must(t, err)
			value, err := clients[1].Get(ctx, key)
			must(t, err)
			must(t, clients[0].Set(ctx, key, value, time.Hour))
		}
	}

	mirror()
	for _, token := range tokens {
		_, err := stores[0].Get(ctx, token)
		must(t, err)
	}

	must(t, stores[1].EndAll(ctx, "ann"))
	mirror()
	for _, token := range tokens {
		if _, err := stores[0].Get(ctx, token); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("after EndAll: %v", err)
		}
	}
}
