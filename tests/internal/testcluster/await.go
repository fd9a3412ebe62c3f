package testcluster

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/internal/test/peer"
)

const pollInterval = 50 * time.Millisecond

// await polls until check succeeds for all nodes in one pass. It fails early if a node exits.
func await(nodes []*Node, what string, timeout time.Duration, check func(*Node) error) error {
	if len(nodes) == 0 {
		return fmt.Errorf("waiting for %s: no node is running", what)
	}
	var err error
	var failed *Node
	finished := poll(timeout, pollInterval, func() bool {
		if i := slices.IndexFunc(nodes, (*Node).exited); i >= 0 {
			failed, err = nodes[i], errors.New("the process has exited")
			return true
		}
		for _, n := range nodes {
			if err = check(n); err != nil {
				failed = n
				return false
			}
		}
		return true
	})
	if err == nil {
		return nil
	}
	if !finished {
		err = fmt.Errorf("timed out after %s: %w", timeout, err)
	}
	return failed.withLog(fmt.Errorf("waiting for %s: %w", what, err))
}

// poll reports whether done returned true before the timeout.
func poll(timeout, interval time.Duration, done func() bool) bool {
	for deadline := time.Now().Add(timeout); !done(); time.Sleep(interval) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

func (n *Node) exited() bool {
	if !n.Running() {
		return true
	}
	select {
	case <-n.Process().Ended():
		return true
	default:
		return false
	}
}

// Await polls until check succeeds for every running node that is not paused.
// The description what appears in the error.
func (c *Cluster) Await(what string, timeout time.Duration, check func(*Node) error) error {
	return await(c.responsive(), what, timeout, check)
}

func (c *Cluster) responsive() []*Node { return slices.DeleteFunc(c.Running(), (*Node).isPaused) }

// AwaitListening waits until the client port accepts connections, which can be long before the node is ready.
func (n *Node) AwaitListening(timeout time.Duration) error {
	return await([]*Node{n}, "the client port", timeout, func(n *Node) error {
		c, err := peer.Dial(n.Addr())
		if err != nil {
			return err
		}
		return c.Close()
	})
}

// AwaitReady waits until the node's /readyz succeeds.
func (n *Node) AwaitReady(timeout time.Duration) error {
	return await([]*Node{n}, "readiness", timeout, (*Node).checkReady)
}

func (n *Node) checkReady() error {
	if code, body := n.Get("/readyz"); code != http.StatusOK {
		return errors.New(body)
	}
	return nil
}

// AwaitStatus waits until the status that this node reports satisfies ok.
func (n *Node) AwaitStatus(what string, timeout time.Duration, ok func(*cluster.Status) bool) error {
	return await([]*Node{n}, what, timeout, func(n *Node) error { return n.checkStatus(ok) })
}

func (n *Node) checkStatus(ok func(*cluster.Status) bool) error {
	s, err := n.Status()
	if err == nil && !ok(s) {
		return fmt.Errorf("status is %+v", *s)
	}
	return err
}

// AwaitReady waits until every running node is ready, knows the others and knows a leader of each partition.
func (c *Cluster) AwaitReady(timeout time.Duration) error {
	return c.Await("readiness", timeout, c.checkServing)
}

func (c *Cluster) checkServing(n *Node) error {
	if err := n.checkReady(); err != nil || c.options.Mode == Standalone {
		return err
	}
	client, err := n.Dial()
	if err != nil {
		return err
	}
	defer client.Close()
	info, err := client.Info("cluster")
	if err != nil {
		return err
	}
	if info["cluster_enabled"] == "0" { // port-mode standalone
		return n.checkStatus(func(s *cluster.Status) bool { return len(s.Nodes) >= len(c.Running()) && s.Led == s.Count })
	}
	known, _ := strconv.Atoi(info["cluster_known_nodes"]) // a missing field counts as too few
	if want := len(c.Running()); known < want || info["cluster_state"] != "ok" {
		return fmt.Errorf("cluster_state is %q with %d of %d nodes known", info["cluster_state"], known, want)
	}
	return nil
}

// AwaitHealthy is AwaitReady, and also waits until the members are exactly the running nodes and no
// replica or metadata voter is missing. New nodes are ready earlier, before the cluster can survive a failure.
func (c *Cluster) AwaitHealthy(timeout time.Duration) error {
	return c.Await("a healthy cluster", timeout, c.checkHealthy)
}

func (c *Cluster) checkHealthy(n *Node) error {
	if err := c.checkServing(n); err != nil || c.options.Mode == Standalone {
		return err
	}
	return n.checkStatus(func(s *cluster.Status) bool {
		return onlySlow(s) && len(s.Nodes) == len(c.Running()) && s.Healthy == s.Count && len(s.Meta.Voters) == s.Meta.Wanted &&
			(s.Cache == nil || s.Cache.Healthy == s.Cache.Count)
	})
}

// onlySlow reports whether the status has no problems other than slow nodes. Nodes that share their
// machine with other tests really are slow at times, and say so. It also ignores the errors that
// the test's own clients provoke.
func onlySlow(s *cluster.Status) bool {
	slow := 0
	for _, f := range s.Symptoms(s.Commands.Suggest) {
		if !f.Advisory {
			slow++
		}
	}
	for _, n := range s.Nodes {
		if n.Answers && n.Health.Cause != health.None && !n.Health.Cause.DiskFailed() {
			slow++
		}
	}
	return len(s.Problems) == slow
}
