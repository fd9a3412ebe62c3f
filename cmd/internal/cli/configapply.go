package cli

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/remedy"
	"github.com/cachedserver/cached/server/config"
)

// sharedTimeout is how long a node may take to apply a setting that the cluster has committed.
const sharedTimeout = 10 * time.Second

// apply changes the running nodes, and then saves the settings that need a restart. After a failure,
// it rolls back every node.
func (c *configSet) apply() error {
	err := c.applyLive()
	if err == nil {
		err = c.stage()
	}
	if err == nil {
		return nil
	}
	var failures []error
	for _, undo := range slices.Backward(c.rollback) {
		failures = append(failures, undo())
	}
	if failed := errors.Join(failures...); failed != nil {
		return remedy.Errorf("%w\nThe rollback is incomplete:\n%w\nTo see the current values, run %s", err, failed, remedy.Cached("config", "diff"))
	}
	return fmt.Errorf("%w\nThe change was rolled back, and nothing was saved", err)
}

func isLive(s config.Step) bool   { return !s.Restart }
func isOwn(s config.Step) bool    { return !s.Restart && !s.Shared }
func isShared(s config.Step) bool { return s.Shared }
func isStaged(s config.Step) bool { return s.Restart }

// pairsOf returns the names and values of the steps that match.
func (c *configSet) pairsOf(p *nodePlan, match func(config.Step) bool) (pairs []string) {
	for i, step := range p.Steps {
		if match(step) {
			pairs = append(pairs, c.pairs[2*i:2*i+2]...)
		}
	}
	return pairs
}

// applyLive raises memory limits before it changes shared settings, and lowers them afterwards. No key is
// therefore evicted under a combination of limit and policy that the user did not ask for.
func (c *configSet) applyLive() error {
	var raising, lowering []*nodePlan
	for _, p := range c.plans {
		if v := p.node.vitals; config.LowerLimit(limitAfter(p.Steps, v), v.MemoryMax) {
			lowering = append(lowering, p)
		} else {
			raising = append(raising, p)
		}
	}
	for i, p := range slices.Concat(raising, lowering) {
		match, affected := isOwn, []*nodePlan{p}
		// One node orders its own limit and the shared settings.
		commits := i == max(len(raising)-1, 0) && slices.ContainsFunc(p.Steps, isShared)
		if commits {
			match, affected = isLive, c.plans
		}
		if err := c.setOn(p.node, c.pairsOf(p, match)); err != nil {
			return fmt.Errorf("%s: %w", p.Node, err)
		}
		for _, other := range affected {
			if commits {
				if err := other.node.awaitApplied(c.pairsOf(other, isShared)); err != nil {
					return fmt.Errorf("%s: %w", other.Node, err)
				}
			}
			if err := c.verifyAccess(other); err != nil {
				return err
			}
		}
	}
	return nil
}

// setOn sends CONFIG SET. It registers the rollback first, because a cluster node can fail after applying some values.
func (c *configSet) setOn(n *configNode, pairs []string) error {
	if len(pairs) == 0 {
		return nil
	}
	before, err := n.preview(pairs)
	if err != nil {
		return err
	}
	old := n.restorableValues(before.Steps)
	c.rollback = append(c.rollback, func() error { return n.named(n.restore(pairs, before.Steps, old)) })
	_, err = n.conn.ask(append([]string{"CONFIG", "SET"}, pairs...)...)
	return err
}

// restorableValues returns the current values by name. It omits the secrets that the node does not reveal,
// and an empty requirepass, because setting that would also remove the passwords from ACL SETUSER.
func (n *configNode) restorableValues(steps []config.Step) map[string]string {
	values := map[string]string{}
	for _, s := range steps {
		value := s.Old
		if value == config.Redacted {
			if r, err := n.conn.ask("CONFIG", "GET", s.Name); err == nil && len(r.Elems) == 2 {
				value = string(r.Elems[1].Str)
			}
		}
		if value != config.Redacted && (value != "" || s.Name != "requirepass") {
			values[s.Name] = value
		}
	}
	return values
}

// restore resets the settings among pairs that have changed since before.
func (n *configNode) restore(pairs []string, before []config.Step, old map[string]string) error {
	now, err := n.preview(pairs)
	if err != nil {
		return err
	}
	var back []string
	var failures []error
	for i, s := range now.Steps {
		switch value, known := old[s.Name]; {
		case s.Old == before[i].Old && s.Old != config.Redacted:
		case known:
			back = append(back, s.Name, value)
		default:
			failures = append(failures, fmt.Errorf("%s may keep its new value, because the previous secret is unknown", s.Name))
		}
	}
	if len(back) > 0 {
		_, err = n.conn.ask(append([]string{"CONFIG", "SET"}, back...)...)
	}
	return errors.Join(append(failures, err)...)
}

// awaitApplied waits until shared settings are in effect. A node that cannot apply one only logs the error.
func (n *configNode) awaitApplied(pairs []string) error {
	for deadline := time.Now().Add(sharedTimeout); ; time.Sleep(100 * time.Millisecond) {
		now, err := n.preview(pairs)
		i := slices.IndexFunc(now.Steps, func(s config.Step) bool { return s.Differs })
		if err != nil || i < 0 {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the node did not apply %s; see its log for the reason", now.Steps[i].Name)
		}
	}
}

// stage saves the settings that need a restart.
func (c *configSet) stage() error {
	for _, p := range c.plans {
		n, pairs := p.node, c.pairsOf(p, isStaged)
		if len(pairs) == 0 {
			continue
		}
		if err := n.stage(pairs); err != nil {
			return err
		}
		var back []string
		for _, s := range p.Steps {
			if s.Restart {
				back = append(back, s.Name, n.valueAfterRestart(s))
				p.NeedsRestart = p.NeedsRestart || s.Differs
			}
		}
		c.rollback = append(c.rollback, func() error { return n.stage(back) })
	}
	return nil
}

func (n *configNode) stage(pairs []string) error {
	_, err := n.conn.ask(append([]string{"NODE", "CONFIG", "STAGE"}, pairs...)...)
	return n.named(err)
}

// valueAfterRestart returns the value that the node's file had before the step.
func (n *configNode) valueAfterRestart(s config.Step) string {
	for _, d := range n.restart.Changes {
		if d.Name == s.Name {
			return d.Next
		}
	}
	return s.Old
}
