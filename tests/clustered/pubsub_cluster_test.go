package clustered

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestPubSubSpansTheCluster(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	nodes := testcluster.Run(t, testcluster.Options{Nodes: 3, SpreadLeaders: true})
	if err := nodes.AwaitSettled(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	t.Run("MessagesKeepTheirOrder", func(t *testing.T) { messagesKeepTheirOrder(t, nodes) })
	t.Run("CountsFollowTheLiveNodes", func(t *testing.T) { countsFollowTheLiveNodes(t, nodes) })
}

func messagesKeepTheirOrder(t *testing.T, nodes *testcluster.Cluster) {
	const (
		messages = 350
		publish  = "redis.call('PUBLISH', 'news', ARGV[1])"
		rerun    = publish + " redis.call('SET', 'undeclared' .. ARGV[1], 1)"
	)
	var subscribers []*peer.Client
	for _, n := range nodes.Nodes() {
		s := n.Client(t)
		harness.Must(t, s, "SUBSCRIBE", "news")
		subscribers = append(subscribers, s)
	}
	c := nodes.Node(0).Client(t)
	for i := range messages {
		key, text := fmt.Sprint("story", i), fmt.Sprint(i)
		ways := [][][]string{
			{{"PUBLISH", "news", text}},
			{{"EVAL", publish, "1", key, text}},
			{{"PUBLISH", "news", text}},
			{{"MULTI"}, {"SET", key, "1"}, {"PUBLISH", "news", text}, {"EXEC"}},
			{{"EVAL", publish, "0", text}},
			{{"EVAL", rerun, "1", key, text}},
			{{"MULTI"}, {"EVAL", rerun, "1", key, text}, {"EXEC"}},
		}
		for _, args := range ways[i%len(ways)] {
			c.Queue(args...)
		}
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	for node, s := range subscribers {
		for i := range messages {
			if got, err := s.Read(); err != nil || fmt.Sprint(got) != fmt.Sprintf("[message news %d]", i) {
				t.Fatalf("node %d, message %d: got %v, %v", node, i, got, err)
			}
		}
	}
}

func countsFollowTheLiveNodes(t *testing.T, nodes *testcluster.Cluster) {
	// A node disconnects the subscribers that may have missed a message of a failed node. They subscribe again, as
	// client libraries do, until their own node is gone.
	var subscribers sync.WaitGroup
	t.Cleanup(subscribers.Wait)
	subscribe := func(n *testcluster.Node) {
		subscribers.Go(func() {
			for t.Context().Err() == nil {
				s, err := n.Dial()
				if err != nil {
					return
				}
				stop := context.AfterFunc(t.Context(), func() { s.Close() })
				s.Queue("SUBSCRIBE", "peers")
				s.Queue("SSUBSCRIBE", "peers")
				s.Queue("PSUBSCRIBE", "peer*", n.ID+"*")
				for err = s.Flush(); err == nil; {
					_, err = s.Read()
				}
				stop()
				s.Close()
			}
		})
	}
	await := func(want any, args ...string) {
		t.Helper()
		err := nodes.Await(fmt.Sprint(args), testcluster.Timeout, func(n *testcluster.Node) error {
			got, err := n.Do(args...)
			if err == nil && fmt.Sprint(got) != fmt.Sprint(want) {
				err = fmt.Errorf("got %v, want %v", got, want)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	awaitCounts := func(live int) {
		t.Helper()
		await([]any{"peers", live}, "PUBSUB", "NUMSUB", "peers")
		await([]any{"peers", live}, "PUBSUB", "SHARDNUMSUB", "peers")
		await([]any{"peers"}, "PUBSUB", "CHANNELS", "p*")
		await(1+live, "PUBSUB", "NUMPAT")
		await(2*live, "PUBLISH", "peers", "hello")
		await(2*live, "EVAL", "return redis.call('PUBLISH', 'peers', 'hello')", "1", "key")
	}
	for _, n := range nodes.Nodes() {
		subscribe(n)
	}
	awaitCounts(3)
	harness.Expect(t, harness.DialWire(t, nodes.Node(0).ClusterAddr()), "PUBLISH peers hello", "(integer) 2", "PUBSUB NUMPAT", "(integer) 2")

	nodes.Node(2).Kill()
	awaitCounts(2)
	if err := nodes.Node(2).Start(); err != nil {
		t.Fatal(err)
	}
	awaitCounts(2)
	subscribe(nodes.Node(2))
	awaitCounts(3)
}
