package cli

// restart warns about the settings that a restart would change or that are overridden, on all nodes.
func (d *diagnosis) restart(all *configNodes) {
	const about = "configuration"
	before := len(d.Findings)
	for _, n := range all.nodes {
		if n.err != nil && n.conn != nil {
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
