package cluster

// judgeJoin reports why this node does not belong to a cluster yet.
func (g *statusBuilder) judgeJoin() {
	d := &g.node.discovery
	if problems := d.ports.problems(); len(problems) > 0 {
		g.out.Problems = append(g.out.Problems, problems...)
		return
	}
	const checkPorts = "check that --join lists bus ports (by default, the client port + 10000)"
	if err := d.refusal(); err != nil {
		g.problem(true, "fix this error and restart this node. Also "+checkPorts, "this node cannot join a cluster: %v", err)
		return
	}
	if err := d.existingCluster(); err != nil {
		g.problem(true, "run cached status on that node. If its cluster is permanently gone, restart this node", "this node found an existing cluster but has not joined it: %v", err)
		return
	}
	g.problem(true, "start the missing nodes, and "+checkPorts+"; this node's log shows what it is waiting for", "the cluster is not formed yet")
}
