package client_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
)

func TestNegativeTTLMeansExpired(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		c, ctx, v := w.dial(t), timeout(t), []byte("v")
		for name, set := range map[string]func(time.Duration) error{
			"Set":         func(ttl time.Duration) error { return c.Set(ctx, "k", v, ttl) },
			"Set XX":      func(ttl time.Duration) error { return c.Set(ctx, "k", v, ttl, client.XX()) },
			"Set IfEqual": func(ttl time.Duration) error { return c.Set(ctx, "k", v, ttl, client.IfEqual(v)) },
			"MSet":        func(ttl time.Duration) error { return c.MSet(ctx, map[string][]byte{"k": v, "j": v}, ttl) },
			"Tx.Set": func(ttl time.Duration) error {
				return c.Tx(ctx, []string{"k"}, func(tx *client.Tx) error { tx.Set("k", v, ttl); return nil })
			},
		} {
			for ttl, want := range map[time.Duration]string{-time.Hour: "-2", -2: "-2", -1: "-1", 0: "-1"} {
				must(t, c.Set(ctx, "k", v, time.Hour))
				must(t, set(ttl))
				left, err := c.Do(ctx, "TTL", "k")
				must(t, err)
				got, _ := left.Text()
				equal(t, "TTL after "+name+" with "+ttl.String(), got, want)
			}
		}
		must(t, c.Set(ctx, "k", v, time.Hour))
		equal(t, "Set NX", c.Set(ctx, "k", v, -time.Hour, client.NX()), client.ErrNotStored)
		must(t, c.Set(ctx, "k", v, -time.Hour, client.KeepTTL()))
		_, err := c.Get(ctx, "k")
		must(t, err)
	})
}

func TestCacheDoesNotStoreExpiredValues(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		c, ctx := w.dial(t), timeout(t)
		for id, test := range map[string]struct {
			policy, loaded time.Duration
			loads          int
		}{
			"loaded": {time.Hour, -time.Second, 2}, "policy": {-time.Second, 0, 2}, "overridden": {-time.Second, time.Hour, 1},
			"loaded -1": {time.Hour, -1, 1}, "policy -1": {-1, 0, 1},
		} {
			k, loads := texts(c, client.Policy{TTL: test.policy}), 0
			for range 2 {
				v, _, err := k.GetOrLoad(ctx, id, func(context.Context) (client.Loaded[string], error) {
					loads++
					return client.Loaded[string]{Value: "v", TTL: test.loaded}, nil
				})
				must(t, err)
				equal(t, id+": value", v, "v")
			}
			equal(t, id+": loads", loads, test.loads)
		}
		k := texts(c, client.Policy{TTL: -time.Second})
		must(t, k.Put(ctx, "overridden", "new"))
		if v, err := k.Get(ctx, "overridden"); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("Get after Put with a negative TTL: got %q, %v, want ErrNotFound", v, err)
		}
	})
}

func TestSessionsWithNegativeTTLStartExpired(t *testing.T) {
	c, ctx := cachetest.NewServer(t).Client(), timeout(t)
	for policy, want := range map[client.SessionPolicy]error{
		{TTL: -time.Second}: client.ErrNotFound, {MaxAge: -time.Second}: client.ErrNotFound, {TTL: -1}: nil,
	} {
		sessions := client.NewSessions(c, "session", client.Text(), policy)
		token, err := sessions.Start(ctx, "ada", "v")
		must(t, err)
		if _, err := sessions.Get(ctx, token); !errors.Is(err, want) {
			t.Errorf("%+v: got %v, want %v", policy, err, want)
		}
	}
}

func negativeTTLMeansExpiredInACluster(t *testing.T, cl *cachetest.Cluster) {
	c, ctx := cl.Client(client.WithRouting(client.Cluster)), timeout(t)
	values := map[string][]byte{"ttl1": {1}, "ttl2": {2}, "ttl3": {3}}
	surely(t, func() error { return c.MSet(ctx, values, 0) })
	surely(t, func() error { return c.Set(ctx, "ttl3", nil, -time.Second) })
	delete(values, "ttl3")
	surely(t, func() error { return c.MSet(ctx, values, -time.Second) })
	var found map[string][]byte
	surely(t, func() (err error) {
		found, err = c.MGet(ctx, "ttl1", "ttl2", "ttl3")
		return err
	})
	equal(t, "keys left", len(found), 0)
}
