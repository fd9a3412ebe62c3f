package route_test

import (
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/shardtest"
)

// cacheLeader returns node A as the leader of a cache that s uses.
func cacheLeader(t *testing.T, s sender) *shardtest.Node {
	a := shardtest.New(t, shardtest.A)
	newRouter(a)
	shardtest.RestartCache(shardtest.A, a, s.Node)
	return a
}

func TestWriteThatMayHaveReachedACacheEpochIsNotRetriedInTheNext(t *testing.T) {
	for name, senderKnows := range map[string]bool{"the sender knows": true, "the sender lags": false} {
		t.Run(name, func(t *testing.T) {
			eachSender(t, func(t *testing.T, s sender) {
				a := cacheLeader(t, s)
				reply := s.send("SET page old")
				first := shardtest.Only(t, s.Messages(s.message))
				fail := first.Reply
				first.Reply = func([]byte, error) {} // the reply is lost
				a.Deliver(first)
				a.Commit(shardtest.CachePartition, s.entry)
				shardtest.Equal(t, a.Stored("page"), "old")

				shardtest.RestartCache(shardtest.A, a)
				if senderKnows {
					shardtest.RestartCache(shardtest.A, s.Node)
				}
				fail(nil, cluster.ErrUnknown)
				if !senderKnows {
					a.Deliver(shardtest.Only(t, s.Messages(s.message)))
					shardtest.RestartCache(shardtest.A, s.Node)
					time.Sleep(time.Second)
					a.Deliver(s.Messages(s.message)...)
				}

				shardtest.Equal(t, len(a.Proposals(shardtest.CachePartition)), 0)
				if got := shardtest.Ready(t, reply); !strings.HasPrefix(got, "-UNKNOWNOUTCOME") {
					t.Errorf("got %q, want an unknown outcome", got)
				}
			})
		})
	}
}

func TestWriteThatNoCacheEpochHasLoggedRunsInTheNext(t *testing.T) {
	eachSender(t, func(t *testing.T, s sender) {
		a := cacheLeader(t, s)
		reply := s.send("SET page new")
		delayed := shardtest.Only(t, s.Messages(s.message))
		shardtest.RestartCache(shardtest.A, a, s.Node)
		a.Deliver(delayed)
		shardtest.Equal(t, len(a.Proposals(shardtest.CachePartition)), 0)

		a.Deliver(shardtest.Only(t, s.Messages(s.message)))
		a.Commit(shardtest.CachePartition, s.entry)
		shardtest.Equal(t, shardtest.Ready(t, reply), "+OK")
	})
}
