package client_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

// Leaders without leases, as after a hand-over that came to nothing, tell of changes
// like others. Whatever node a client came to, it hears of all partitions.
func TestNearCachesOfAClusterHearOfChangesOnAllNodes(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	cl := cachetest.NewCluster(t, 3, cachetest.WithDirective("strict-reads", "yes"))
	writer := cl.Client()
	for name, opts := range map[string][]client.Option{
		"by the any-key port":             {client.WithRouting(client.Single)},
		"by slots":                        {client.WithRouting(client.Cluster)},
		"by the any-key port and scripts": {client.WithRouting(client.Single), client.WithScripts()},
	} {
		t.Run(name, func(t *testing.T) {
			k := nearTexts(cl.Client(append(opts, client.WithNearCache(1<<20, nearly))...))
			other := texts(writer, client.Policy{TTL: time.Hour})
			if len(opts) > 1 {
				other = texts(cl.Client(opts...), client.Policy{TTL: time.Hour})
			}
			var calls atomic.Int64
			for i := range 20 { // of several partitions
				id := fmt.Sprint(name, i)
				warm(t, k, id, value("old", &calls))
				must(t, other.Put(timeout(t), id, "new", "tag"))
				settle(t, k, id, "new", value("old", &calls))
			}
			must(t, other.InvalidateTags(timeout(t), "tag"))
			for i := range 20 {
				settle(t, k, fmt.Sprint(name, i), "newest", value("newest", &calls))
			}
		})
	}
}
