package cli

import "errors"

// restart warns about the settings that a restart would change or that are overridden, on all nodes.
func (d *diagnosis) restart(all *configNodes) {
	const about = "configuration"
	before := len(d.Findings)
	for _, n := range all.nodes {
		if errors.Is(n.err, errOldRelease) {
			d.restartOfOldRelease(n)
		} else if n.err != nil && n.conn != nil {
			d.ok(about, "skipped: cannot check what a restart of %s would change: %v", n.name, n.err)
		}
		for _, f := range n.restartFindings() {
			d.warn(about, f.Remedy, "%s", f.What)
		}
	}
	if len(d.Findings) == before {
		d.ok(about, "a restart would change no setting%s", all.exceptUnreached())
	}
	for _, n := range all.nodes {
		for _, f := range n.overrideFindings(d.commands.Suggest) {
			if f.Routine {
				d.ok(about, "%s (optional fix: %s)", f.What, f.Remedy)
			} else {
				d.warn(about, f.Remedy, "%s", f.What)
			}
		}
	}
}

// restartOfOldRelease covers a node that reports only the sources of its current values.
func (d *diagnosis) restartOfOldRelease(n *configNode) {
	const about = "configuration"
	d.ok(about, "skipped: the release of %s cannot compare its settings with its configuration file", n.name)
	var settings origins
	if n.conn.view(&settings, "NODE", "CONFIG") != nil {
		return
	}
	for _, o := range settings {
		if o.From == "CONFIG SET" {
			d.warn(about, "set the same value in the node's configuration file or flags", "%s was changed with CONFIG SET on %s, so a restart may reset it", o.Name, n.name)
		}
	}
}
