package sdk

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// numberAfter returns the number that follows label in text, or 0.
func numberAfter(text, label string) (n int) {
	_, rest, _ := strings.Cut(text, label)
	fmt.Sscanf(rest, "%d", &n)
	return n
}

func followersServeHits(t *testing.T, cl *testcluster.Cluster, c *client.Client) {
	cache := client.NewCache(c, "hot", client.Text(), client.Policy{TTL: time.Hour, OnDown: client.Fail()})
	served := func(n *testcluster.Node) int {
		_, metrics := n.Get("/metrics")
		return numberAfter(metrics, "\ncached_cluster_lease_reads_total ")
	}
	version := 0
	for _, n := range cl.Nodes() {
		before := served(n)
		eventually(t, "hits on "+n.ID, func() error {
			version++
			must(t, cache.Put(t.Context(), "k", strconv.Itoa(version)))
			for range 200 {
				if got, _, err := cache.GetOrLoad(t.Context(), "k", load("missing")); err != nil || got != strconv.Itoa(version) {
					t.Fatalf("got %q, %v after version %d was stored", got, err, version)
				}
			}
			leader, err := cl.Leader("hot:k")
			if hits := served(n) - before; leader != n && hits < 100 {
				return fmt.Errorf("it served %d", hits)
			}
			return err
		})
	}
}

func writesGoToLeaders(t *testing.T, cl *testcluster.Cluster, c *client.Client) {
	for i := range 8 {
		key := fmt.Sprint("direct", i)
		eventually(t, "a direct write of "+key, func() error {
			leader, err := cl.Leader(key)
			must(t, err)
			must(t, c.Set(t.Context(), key, nil, 0))
			_, err = c.Do(t.Context(), "GETDEL", key)
			must(t, err)
			id, err := leader.Do("CLIENT", "ID")
			must(t, err)
			onLeader := regexp.MustCompile(fmt.Sprintf(`\bid=%d\d{12} .*cmd=getdel`, id.(int64)/1e12)) // an ID starts with its node's number
			clients, err := leader.Do("CLIENT", "LIST")
			must(t, c.Set(t.Context(), key, nil, 0)) // replaces the connection's last command
			if !onLeader.MatchString(fmt.Sprintf("%s", clients)) {
				return fmt.Errorf("the leader's clients are %s", clients)
			}
			return err
		})
	}
}

func transactionsSurviveRestart(t *testing.T, cl *testcluster.Cluster, c *client.Client) {
	leader, err := cl.Leader("from")
	must(t, err)
	restarted := make(chan error, 1)
	go func() { restarted <- leader.Restart() }()
	committed := 0
	for ; len(restarted) == 0; time.Sleep(5 * time.Millisecond) {
		err := c.Tx(t.Context(), []string{"from"}, func(tx *client.Tx) error {
			tx.Queue("DECR", "from")
			tx.Queue("INCR", "to")
			return nil
		})
		if err != nil {
			t.Error(err)
			break
		}
		committed++
	}
	must(t, <-restarted)
	if got, err := c.Get(t.Context(), "to"); string(got) != strconv.Itoa(committed) {
		t.Errorf("got %s, %v after %d transactions", got, err, committed)
	}
	must(t, cl.AwaitSettled(testcluster.Timeout))
}

// callsLeaveHungLeader checks that a read that waits for a hung node moves to another one instead of timing out.
func callsLeaveHungLeader(t *testing.T, cl *testcluster.Cluster) {
	leader, err := cl.Leader("k")
	must(t, err)
	c := dial(t, "redis://"+leader.Addr(), client.WithTimeouts(0, 9*time.Second))
	must(t, c.Set(t.Context(), "k", []byte("v"), 0))
	probe := dial(t, "redis://"+leader.Addr(), client.WithRouting(client.Single))
	must(t, leader.Pause())
	eventually(t, "the leader to hang", func() error { // its threads can still reply just after the signal
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if _, err := probe.Do(ctx, "PING"); err == nil {
			return errors.New("it still replies")
		}
		return nil
	})
	if got, err := c.Get(client.ReadingFrom(t.Context(), client.Leader), "k"); string(got) != "v" {
		t.Errorf("got %q, %v", got, err)
	}
	other := cl.Node((leader.Index + 1) % cl.Size())
	runCases(t, dial(t, "redis://"+leader.Addr()+","+other.Addr()), "hung")
	must(t, leader.Resume())
	must(t, cl.AwaitSettled(testcluster.Timeout))
}
