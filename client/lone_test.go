package client_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
)

// readAlone reads until the client has a connection for lone reads, and returns its ID.
func readAlone(t *testing.T, c, admin *client.Client) (id string) {
	for ctx := timeout(t); ; {
		for range 500 {
			_, err := c.Get(ctx, "k")
			must(t, err)
		}
		for range 100 { // each call picks one of up to four shared connections at random
			_, err := c.Do(ctx, "SET", "k", "v")
			must(t, err)
		}
		list, err := admin.Do(ctx, "CLIENT LIST")
		must(t, err)
		text, _ := list.Text()
		for line := range strings.Lines(text) {
			if strings.Contains(line, " cmd=get ") {
				return strings.TrimPrefix(strings.Fields(line)[0], "id=")
			}
		}
	}
}

func TestALoneReadSurvivesTheLossOfItsConnection(t *testing.T) {
	t.Parallel()
	srv, ctx := cachetest.NewServer(t), timeout(t)
	c, admin := srv.Client(client.WithRetry(client.RetryPolicy{Attempts: 1})), srv.Client()
	must(t, c.Set(ctx, "k", []byte("v"), 0))

	_, err := admin.Do(ctx, "CLIENT KILL", "ID", readAlone(t, c, admin))
	must(t, err)
	v, err := c.Get(ctx, "k")
	must(t, err)
	equal(t, "the value", string(v), "v")
}

func TestALoneReadEndsWithItsContext(t *testing.T) {
	t.Parallel()
	srv := cachetest.NewServer(t)
	c, admin := srv.Client(client.WithTimeouts(time.Minute, time.Hour)), srv.Client()
	must(t, c.Set(timeout(t), "k", []byte("v"), 0))
	readAlone(t, c, admin)

	_, err := admin.Do(timeout(t), "CLIENT PAUSE", 3_600_000, "ALL")
	must(t, err)
	ctx, cancel := context.WithCancel(timeout(t))
	time.AfterFunc(50*time.Millisecond, cancel)
	if _, err := c.Get(ctx, "k"); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the error of the context", err)
	}
}
