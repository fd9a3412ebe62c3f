package cachetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

// eventually tries until it goes well.
func eventually(t *testing.T, what string, try func(ctx context.Context) error) {
	t.Helper()
	var err error
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		err = try(ctx)
		cancel()
		if err == nil {
			return
		}
	}
	t.Fatalf("%s: %v", what, err)
}

// to dials one node alone.
func to(t *testing.T, cl *cachetest.Cluster, i int) *client.Client {
	t.Helper()
	var c *client.Client
	eventually(t, "dial", func(context.Context) (err error) { // the short timeouts also apply to the handshake
		c, err = client.Dial(context.Background(), "redis://"+cl.Addr(i), client.WithRouting(client.Single),
			client.WithTimeouts(time.Second, time.Second))
		return err
	})
	t.Cleanup(func() { c.Close() })
	return c
}

func TestAClusterOutlivesPartitionsPausesAndKills(t *testing.T) {
	suite.Long(t)
	cl := cachetest.NewCluster(t, 3)
	// Each write has a key of its own, all in one partition: a try whose outcome was
	// unknown may still come after the next write.
	keyOf := func(v string) string { return "{k}" + v }
	set := func(i int, v string) func(context.Context) error {
		c := to(t, cl, i)
		return func(ctx context.Context) error { return c.Set(ctx, keyOf(v), []byte(v), 0) }
	}
	get := func(i int, want string) {
		t.Helper()
		c := to(t, cl, i)
		eventually(t, "read "+want, func(ctx context.Context) error {
			b, err := c.Get(ctx, keyOf(want))
			if err == client.ErrNotFound || err == nil && string(b) != want {
				t.Fatalf("read %q, want %q", b, want)
			}
			return err
		})
	}
	eventually(t, "before", set(0, "1"))

	leader := cl.WaitLeader("k")
	other := (leader + 1) % 3
	cut := to(t, cl, leader) // dialed before
	cl.Isolate(leader)
	eventually(t, "the majority goes on without its leader", set(other, "2"))
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	if b, err := cut.Get(ctx, keyOf("2")); err == client.ErrNotFound || err == nil && string(b) != "2" {
		t.Errorf("the isolated leader answers %q, %v", b, err)
	}
	cancel()
	cl.Heal()
	cl.WaitReady()
	get(leader, "2")

	leader = cl.WaitLeader("k")
	other = (leader + 1) % 3
	cl.Pause(leader)
	eventually(t, "others go on while the leader stands still", set(other, "3"))
	cl.Resume(leader)
	cl.WaitReady()
	get(leader, "3")

	leader = cl.WaitLeader("k")
	cl.Kill(leader)
	eventually(t, "others go on when the leader is killed", set((leader+1)%3, "4"))
	cl.Restart(leader)
	get(leader, "4")
}
