package cli

import (
	"slices"
	"strings"

	"github.com/cachedserver/cached/cluster"
)

// persistenceRemedy says how to make all nodes persistent. command formats a call of cached.
func persistenceRemedy(command func(...string) string) string {
	return "run " + command("config", "set", "appendonly", "yes") + ", then restart the nodes that it lists, one at a time"
}

// nodes checks the configuration of every node, and reports each finding once, with the nodes that it applies to.
func (d *diagnosis) nodes(all *configNodes) {
	const about = "configuration"
	var found []finding
	var durability string
	names, complete := map[string][]string{}, true
	for _, n := range all.nodes {
		var own diagnosis
		if err := own.node(n); err != nil {
			d.warn(about, "make sure that the node is running and reachable from this machine, and that your user may run INFO and NODE CONFIG",
				"%s was not examined: %v", n.name, err)
			complete = false
			continue
		}
		durability, d.commands = own.durability, append(d.commands, own.commands...)
		for _, f := range own.Findings {
			if names[f.What] == nil {
				found = append(found, f)
			}
			names[f.What] = append(names[f.What], n.name)
		}
	}
	slices.SortStableFunc(found, func(a, b finding) int { return strings.Compare(b.About, a.About) }) // the machine comes first
	for _, f := range found {
		if all.status != nil {
			f.What = strings.Join(names[f.What], ", ") + ": " + f.What
		}
		d.Findings = append(d.Findings, f)
	}
	switch {
	case all.status != nil && all.status.MixedPersistence() != "":
		d.warn(about, persistenceRemedy(d.commands.Suggest), "data: %s", all.status.MixedPersistence())
	case complete:
		d.ok(about, "data: %s", durability)
	}
}

func (d *diagnosis) node(n *configNode) error {
	settings, err := n.settings()
	if err != nil {
		return err
	}
	info, err := n.conn.info()
	if err == nil {
		d.configuration(settings, info)
	}
	return err
}

// exceptUnreached returns a clause that excludes the unreachable nodes from a statement, or "".
func (c *configNodes) exceptUnreached() string {
	var names []string
	for _, n := range c.nodes {
		if n.conn == nil {
			names = append(names, n.name)
		}
	}
	return notExamined(names)
}

func notExamined(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return " (not examined: " + strings.Join(names, ", ") + ")"
}

// unreachableNodes returns the members that did not contribute to a status.
func unreachableNodes(s *cluster.Status) (names []string) {
	for i := range s.Nodes {
		if n := &s.Nodes[i]; !n.Answers && n.State != "removed" {
			names = append(names, n.ID)
		}
	}
	return names
}
