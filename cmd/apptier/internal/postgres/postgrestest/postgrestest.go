// Package postgrestest starts a PostgreSQL for a test.
package postgrestest

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/postgres"
)

// Start starts db-1, and db-2, its replica; they end with the test. Where PostgreSQL is missing
// the test is skipped. It returns when all servers, including any further standbys, answer queries.
func Start(t *testing.T, standbys ...string) postgres.Group {
	t.Helper()
	if _, err := postgres.Programs(); err != nil {
		t.Skip(err)
	}
	dir, err := os.MkdirTemp("", "postgres-") // t.TempDir's may not be entered by another user
	if err != nil {
		t.Fatal(err)
	}
	g := postgres.Group{Dir: dir}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	var said log
	t.Cleanup(func() {
		cancel()
		wg.Wait()
		if t.Failed() {
			t.Log(said.String())
		}
		os.RemoveAll(dir)
	})
	names := append([]string{"db-1", "db-2"}, standbys...)
	for _, name := range names {
		s := postgres.Server{Group: g, Name: name, Log: slog.New(slog.NewTextHandler(&said, nil)), Out: &said}
		wg.Go(func() {
			if s.Name != "db-1" {
				first(ctx, g)
			}
			if err := s.Run(ctx); err != nil && !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
		})
	}
	up, done := context.WithTimeout(ctx, 3*time.Minute)
	defer done()
	for !g.Ready(up, names...) {
		if up.Err() != nil {
			t.Fatal("PostgreSQL did not start")
		}
		time.Sleep(50 * time.Millisecond)
	}
	return g
}

// first waits until db-1 leads.
func first(ctx context.Context, g postgres.Group) {
	for ctx.Err() == nil && g.Leader() == "" {
		time.Sleep(10 * time.Millisecond)
	}
}

// log keeps what several servers say.
type log struct {
	mu sync.Mutex // guards b
	b  bytes.Buffer
}

func (l *log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}
