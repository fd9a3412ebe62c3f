package client_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
)

var zones = []string{"north", "south", "west"}

// readsFromItsZone counts where the reads of a client of each zone are served: in the zone,
// though another node leads the key.
func readsFromItsZone(t *testing.T, cl *cachetest.Cluster) {
	var nodes [3]*client.Client
	for i := range nodes {
		c, err := client.Dial(timeout(t), "redis://"+cl.Addr(i), client.WithRouting(client.Single))
		must(t, err)
		t.Cleanup(func() { c.Close() })
		nodes[i] = c
	}
	leaders := cl.Client(client.WithRouting(client.Cluster), client.WithReadFrom(client.Leader))
	for i, zone := range zones {
		key := ledElsewhere(t, leaders, nodes[i])
		c := cl.Client(client.WithRouting(client.Cluster), client.WithReadFrom(client.Nearest), client.WithZone(zone))
		var before, after [3]int
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		for before[i] = gets(t, nodes[i]); after[i] <= before[i]; after[i] = gets(t, nodes[i]) { // until the copy has proven how fresh it is
			read(t, c, key)
			must(t, ctx.Err())
			time.Sleep(5 * time.Millisecond)
		}
		const n, most = 40, 35 // a read that failed was asked of the leader
		for after[i] = 0; after[i] < most; {
			if ctx.Err() != nil {
				t.Fatalf("of %d reads by a client in %s the nodes of %v served %v", n, zone, zones, after)
			}
			for j, node := range nodes {
				before[j] = gets(t, node)
			}
			for range n {
				read(t, c, key)
			}
			for j, node := range nodes {
				after[j] = gets(t, node) - before[j]
			}
		}
	}
}

// ledElsewhere makes a key that a node does not lead: what it serves of it is of its copy.
func ledElsewhere(t *testing.T, leaders, node *client.Client) string {
	t.Helper()
	for i := range 1000 {
		key := fmt.Sprint("k", i)
		surely(t, func() error { return leaders.Set(timeout(t), key, []byte("v"), 0) })
		before := gets(t, node)
		read(t, leaders, key)
		if gets(t, node) == before {
			return key
		}
	}
	t.Fatal("one node leads every key")
	return ""
}

func read(t *testing.T, c *client.Client, key string) {
	t.Helper()
	var b []byte
	surely(t, func() (err error) {
		b, err = c.Get(timeout(t), key)
		return err
	})
	equal(t, key, string(b), "v")
}

// gets is how many GETs a node has served.
func gets(t *testing.T, c *client.Client) (n int) {
	t.Helper()
	v, err := c.Do(timeout(t), "INFO", "commandstats")
	must(t, err)
	text, err := v.Text()
	must(t, err)
	if _, line, found := strings.Cut(text, "cmdstat_get:"); found {
		_, err = fmt.Sscanf(line, "calls=%d", &n)
		must(t, err)
	}
	return n
}
