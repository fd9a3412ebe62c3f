package testcluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
)

// AwaitSettled is AwaitHealthy, and also waits until the cluster has no reason to move a replica or
// a leader. A stalled machine can still cause an election afterwards.
func (c *Cluster) AwaitSettled(timeout time.Duration) error {
	return c.Await("settled leaders", timeout, func(n *Node) error {
		if err := c.checkHealthy(n); err != nil || c.options.Mode == Standalone {
			return err
		}
		if err := n.checkStatus(replicasPlaced); err != nil {
			return err
		}
		return n.checkBalanced()
	})
}

func replicasPlaced(s *cluster.Status) bool {
	return len(s.Moves) == 0 && !slices.ContainsFunc(s.Nodes, func(n cluster.NodeStatus) bool { return n.Replicas != n.Wanted })
}

// checkBalanced applies the planner's rule: leadership moves to a replica whose node leads at least
// two partitions of that kind fewer, unless it follows the traffic.
func (n *Node) checkBalanced() error {
	partitions, err := n.Partitions()
	if err != nil {
		return err
	}
	type share struct {
		kind string
		node cluster.NodeID
	}
	led := map[share]int{}
	for _, p := range partitions {
		led[share{p.Kind, p.Leader}]++
	}
	for _, p := range partitions {
		for _, r := range p.Replicas {
			moves := led[share{p.Kind, p.Leader}]-led[share{p.Kind, r.Node}] >= 2
			if p.PreferredLeader != "" {
				moves = p.PreferredLeader != p.Leader
			}
			if p.Leader == "" || r.Role != "voter" || !r.CaughtUp || moves {
				return fmt.Errorf("partition %+v is not settled; leaders per node: %v", p, led)
			}
		}
	}
	return nil
}

// Leaders waits until the running, unpaused nodes agree that one of them leads each partition.
// It returns the leaders by partition. A standalone server leads its only partition.
func (c *Cluster) Leaders() ([]*Node, error) {
	if c.options.Mode == Standalone {
		return c.Nodes()[:1], nil
	}
	return awaitLeaders(c.responsive(), c.responsive())
}

// awaitLeaders waits until the observers agree that a candidate leads each partition.
func awaitLeaders(observers, candidates []*Node) (leaders []*Node, err error) {
	err = await(observers, "leaders", Timeout, func(n *Node) error {
		partitions, err := n.Partitions()
		if err != nil {
			return err
		}
		var seen []*Node
		for _, p := range partitions {
			i := slices.IndexFunc(candidates, func(n *Node) bool { return n.ID == string(p.Leader) })
			if i < 0 {
				return fmt.Errorf("partition %d has leader %q", p.ID, p.Leader)
			}
			seen = append(seen, candidates[i])
		}
		if len(seen) == 0 || n != observers[0] && !slices.Equal(seen, leaders) {
			return errors.New("the nodes do not agree on the leaders")
		}
		leaders = seen
		return nil
	})
	return leaders, err
}

// Leader returns the node that leads the key's partition. It waits as Leaders does.
func (c *Cluster) Leader(key string) (*Node, error) {
	leaders, err := c.Leaders()
	if err != nil {
		return nil, err
	}
	if len(leaders) == 1 {
		return leaders[0], nil
	}
	var status struct{ Colocation struct{ Rules []string } }
	if err := leaders[0].getJSON("/api/v1/status", &status); err != nil {
		return nil, err
	}
	rules, err := layout.ParseRules(status.Colocation.Rules...)
	return leaders[layout.New(len(leaders)).With(rules).Of([]byte(key))], err
}

// MoveLeaders gives every partition that the node leads another leader, without closing client
// connections. It drains the node, undrains it and waits until the cluster has settled.
// With several partitions, balancing then has given the node a share again, possibly of the same partitions.
func (c *Cluster) MoveLeaders(from *Node) error {
	if err := c.Drain(from); err != nil {
		return err
	}
	return c.Undrain(from)
}

// Drain drains the node and waits until it leads no partition.
func (c *Cluster) Drain(from *Node) error {
	if _, err := from.Do("NODE", "DRAIN", from.ID); err != nil {
		return fmt.Errorf("drain %s: %w", from.ID, err)
	}
	others := slices.DeleteFunc(c.responsive(), func(n *Node) bool { return n == from })
	_, err := awaitLeaders(c.responsive(), others)
	return err
}

// Undrain ends a drain and waits until the cluster has settled. A cluster does not settle while a
// backup or a change feed is open, because these suspend leader balancing.
func (c *Cluster) Undrain(from *Node) error {
	if _, err := from.Do("NODE", "UNDRAIN", from.ID); err != nil {
		return fmt.Errorf("undrain %s: %w", from.ID, err)
	}
	err := c.Await("the end of the drain", Timeout, func(n *Node) error {
		return n.checkStatus(func(s *cluster.Status) bool {
			return slices.ContainsFunc(s.Nodes, func(m cluster.NodeStatus) bool { return string(m.ID) == from.ID && m.State == "alive" })
		})
	})
	if err != nil {
		return err
	}
	return c.AwaitSettled(Timeout)
}
