package replication

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// feedCopy keeps a standalone server equal to a cluster. A busy machine can cause an election at any
// time, which ends a feed. feedCopy then copies the partition again, as the protocol requires.
type feedCopy struct {
	t       *testing.T
	cluster *testcluster.Cluster
	source  *peer.Client
	target  string
	replays []*feedReplay // by partition
}

// feedReplay applies one feed to the target.
type feedReplay struct {
	*feedClient
	term uint64        // of the partition, before the feed started
	done chan struct{} // closed when err is set
	err  error
}

func startFeedCopy(t *testing.T, from *testcluster.Cluster, to string) *feedCopy {
	t.Helper()
	c := &feedCopy{t: t, cluster: from, source: from.Node(0).Client(t), target: to}
	for p := range feedPartitions(t, c.source) {
		c.replays = append(c.replays, c.replay(p))
	}
	return c
}

// replay replaces the target's keys of a partition, and follows its feed in the background.
func (c *feedCopy) replay(partition int) *feedReplay {
	r := &feedReplay{term: c.term(c.cluster.Node(0), partition), done: make(chan struct{})}
	r.feedClient = openFeed(c.t, c.source, partition)
	r.applied.Store(-1) // offset 0 includes the snapshot
	target := dialAddr(c.t, c.target)
	go func() {
		defer close(r.done)
		if r.err = errors.Join(r.apply(target, "0", []string{"FLUSHALL"}), r.restore(target)); r.err == nil {
			r.applied.Store(0)
			r.err = r.follow(target)
		}
	}()
	return r
}

func (c *feedCopy) term(n *testcluster.Node, partition int) uint64 {
	all, err := n.Partitions()
	if err != nil {
		c.t.Fatal(err)
	}
	return all[partition].Term
}

// catchUp waits until the target has every write that the cluster has acknowledged. It reports whether
// most feeds survived, because a partition that is copied again tests only the snapshot.
func (c *feedCopy) catchUp() (mostSurvived bool) {
	c.t.Helper()
	ended := 0
	for p := range c.replays {
		deadline := time.Now().Add(testcluster.Timeout)
		err := c.replays[p].catchUp(deadline)
		for ; isDeposed(err) && time.Now().Before(deadline); ended++ {
			c.t.Log(err)
			c.expectElection(c.replays[p])
			c.replays[p] = c.replay(p)
			err = c.replays[p].catchUp(deadline)
		}
		if err != nil {
			c.t.Fatalf("partition %d: %v", p, err)
		}
	}
	return 2*ended <= len(c.replays)
}

// expectElection fails the test if a feed has ended although its partition has no new term.
func (c *feedCopy) expectElection(r *feedReplay) {
	err := c.cluster.Await("the election that ended a feed", testcluster.Timeout, func(n *testcluster.Node) error {
		if c.term(n, r.number) <= r.term {
			return fmt.Errorf("partition %d is still in term %d", r.number, r.term)
		}
		return nil
	})
	if err != nil {
		c.t.Fatal(err)
	}
}

// catchUp waits until the feed's current offset is applied, or the replay has stopped.
func (r *feedReplay) catchUp(deadline time.Time) error {
	end, err := r.offset()
	for ; isTryAgain(err) && time.Now().Before(deadline); end, err = r.offset() {
		time.Sleep(20 * time.Millisecond)
	}
	if err != nil && !isDeposed(err) {
		return err
	}
	for err != nil || r.applied.Load() < end {
		select {
		case <-r.done:
			return r.err
		case <-time.After(time.Millisecond):
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("applied %d of %d bytes", r.applied.Load(), end)
		}
	}
	return nil
}
