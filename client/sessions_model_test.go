package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/internal/test/suite"
)

// sessionModel is one session, and the user's sessions that were started later.
type sessionModel struct {
	tokens string // the valid tokens, each followed by a space; the last is the current one
	items  int
	others string // like tokens
}

func (m *sessionModel) valid(token string) bool { return strings.Contains(m.tokens, token+" ") }

func (m *sessionModel) current() string {
	if all := strings.Fields(m.tokens); len(all) > 0 {
		return all[len(all)-1]
	}
	return ""
}

// sessionRun records the operations of one user.
type sessionRun struct {
	history[sessionModel]
	t *testing.T
	s *client.Sessions[basket]

	issuedMu sync.Mutex
	issued   []string
}

func (r *sessionRun) found(err error) bool {
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		r.t.Errorf("%s: %v", r.name, err)
	}
	return err == nil
}

func (r *sessionRun) issue(token string) {
	r.issuedMu.Lock()
	defer r.issuedMu.Unlock()
	if token != "" && !slices.Contains(r.issued, token) {
		r.issued = append(r.issued, token)
	}
}

func (r *sessionRun) start(ctx context.Context) {
	done := r.begin()
	token, err := r.s.Start(ctx, r.name, basket{})
	r.issue(token)
	ok := r.found(err)
	done("Start = "+token, func(m *sessionModel) bool { m.others += token + " "; return ok })
}

func (r *sessionRun) get(ctx context.Context, token string) {
	done := r.begin()
	s, err := r.s.Get(ctx, token)
	found, items := r.found(err), len(s.Value.Items)
	done(fmt.Sprintf("Get(%s) = %d items, %v", token, items, err), func(m *sessionModel) bool {
		if m.valid(token) {
			return found && items == m.items
		}
		return found == strings.Contains(m.others, token) && items == 0
	})
}

func (r *sessionRun) update(ctx context.Context, token string) {
	done := r.begin()
	found := r.found(r.s.Update(ctx, token, func(b *basket) error { b.Items = append(b.Items, "lamp"); return nil }))
	done(fmt.Sprintf("Update(%s) = %v", token, found), func(m *sessionModel) bool {
		if found {
			m.items++
		}
		return found == m.valid(token)
	})
}

func (r *sessionRun) rotate(ctx context.Context, token string) string {
	done := r.begin()
	fresh, err := r.s.Rotate(ctx, token)
	r.issue(fresh)
	found := r.found(err)
	done(fmt.Sprintf("Rotate(%s) = %s, %v", token, fresh, err), func(m *sessionModel) bool {
		switch {
		case !found || !m.valid(token):
			return found == m.valid(token)
		case token != m.current():
			return fresh == m.current()
		}
		isNew := !m.valid(fresh)
		m.tokens += fresh + " "
		return isNew
	})
	return fresh
}

func (r *sessionRun) end(ctx context.Context, token string) {
	done := r.begin()
	ok := r.found(r.s.End(ctx, token))
	done("End("+token+")", func(m *sessionModel) bool {
		if m.valid(token) {
			m.tokens = ""
		}
		return ok
	})
}

func (r *sessionRun) endAll(ctx context.Context) {
	done := r.begin()
	ok := r.found(r.s.EndAll(ctx, r.name))
	done("EndAll", func(m *sessionModel) bool { m.tokens, m.others = "", ""; return ok })
}

func (r *sessionRun) getAll(ctx context.Context) {
	for _, token := range r.issued {
		r.get(ctx, token)
	}
}

func TestEveryPairOfSessionOperationsIsLinearizable(t *testing.T) {
	t.Parallel()
	names := []string{"Start", "EndAll", "Get old", "Get new", "Update old", "Update new", "Rotate old", "Rotate new", "End old", "End new"}
	rounds := suite.Rounds(1, 5)
	servers(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		s := baskets(w.dial(t, client.WithHook(interrupter{})), client.SessionPolicy{Grace: time.Hour})
		var runs []*sessionRun
		everyPair(t, names, rounds, func(name string) (map[string]operation, func()) {
			old, err := s.Start(ctx, name, basket{})
			must(t, err)
			r := &sessionRun{t: t, s: s, issued: []string{old}}
			r.name, r.initial.tokens = name, old+" "
			runs = append(runs, r)
			ops := map[string]operation{"Start": r.start, "EndAll": r.endAll}
			for age, token := range map[string]string{"old": old, "new": r.rotate(ctx, old)} {
				ops["Get "+age] = func(ctx context.Context) { r.get(ctx, token) }
				ops["Update "+age] = func(ctx context.Context) { r.update(ctx, token) }
				ops["Rotate "+age] = func(ctx context.Context) { r.rotate(ctx, token) }
				ops["End "+age] = func(ctx context.Context) { r.end(ctx, token) }
			}
			return ops, func() { r.getAll(ctx) }
		})
		if w.srv != nil {
			w.pass(2 * time.Hour)
			for _, r := range runs {
				r.begin()("the grace period ends", func(m *sessionModel) bool { m.tokens = m.current() + " "; return true })
				r.getAll(ctx)
			}
		}
		for _, r := range runs {
			r.check(t)
		}
	})
}
