package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/cachedserver/cached/cluster"

	"github.com/cachedserver/cached/cluster/remedy"
	"github.com/spf13/cobra"
)

func newRecoverCommand() *cobra.Command {
	var c change
	var lost []string
	var saved string
	cmd := &cobra.Command{
		Use:   "recover --lost NODE[,NODE ...] | --saved keep|discard",
		Short: "Recover a cluster that has permanently lost a majority of its voting nodes",
		Long: `Recover a cluster that can no longer change its metadata. This happens when a majority of the
nodes that vote on metadata changes have lost their disks.

The metadata consists of members, partition placement, settings, users and functions. The command
restores the newest reachable copy of the metadata and removes the nodes in --lost. A recent
metadata change is lost if none of the surviving nodes received it.

Partitions that lose their majority recover from the most complete surviving replica, in
memory or on disk. Before and after recovery, the command reports how many keys these replicas
hold and how recent their data is.

If you can restart the lost nodes with their data directories, do that instead. Nodes with
"appendonly yes" reload their keys from disk. Other nodes lose their keys in a crash. Writes
held only by those nodes cannot be recovered, even if they were acknowledged.

Do not restart a surviving node, because its memory may hold the only copy of the data. Never
recover both halves of a split cluster: that creates two independent clusters. Make sure that
the nodes in --lost cannot start again. The command first tries to reach these nodes, and
refuses to continue if one of them serves clients.

Use --saved instead of --lost only when cached status advises it. This happens when a partition's
only remaining data is a copy that a node saved at shutdown. That copy may lack later writes.`,
		Args: cobra.NoArgs,
		RunE: c.run(func(c *change) error {
			switch {
			case saved != "" && len(lost) > 0:
				return usageError("use either --lost or --saved")
			case saved != "":
				return c.recoverSaved(saved)
			case len(lost) == 0:
				return usageError("specify the permanently lost nodes with --lost")
			}
			return c.recover(lost)
		}),
	}
	f := cmd.Flags()
	f.StringSliceVar(&lost, "lost", nil, "comma-separated `nodes` that are permanently lost")
	f.StringVar(&saved, "saved", "", "`action` for possibly outdated data that was saved at a shutdown: keep (serve it) or discard (restart the affected partitions empty)")
	f.BoolVar(&c.allowEmpty, "allow-empty", false, "if a partition has no surviving replica, recreate it with no keys (default: abort without changes)")
	f.BoolVar(&c.yes, "yes", false, "skip the confirmation prompt")
	c.output = addOutput(f, "text", "json")
	c.addFlags(f)
	return cmd
}

func (c *change) recover(names []string) error {
	a, err := c.dial()
	if err != nil {
		return err
	}
	defer a.close()
	s, err := a.status()
	if err != nil {
		return err
	}
	lost, err := givenUp(s, names)
	if err != nil {
		return err
	}
	if err := c.checkLost(s, lost, c.std.out); err != nil {
		return err
	}
	best := newest(s)
	fmt.Fprintf(c.std.out, "The metadata will be recovered from node %s, which has the newest copy (Raft log index %d, term %d).\n", best.ID, best.MetaIndex, best.MetaTerm)
	fmt.Fprintf(c.std.out, "Nodes to remove: %s. Changes to members, settings or users will be lost if no surviving node received them.\n", strings.Join(lost, ", "))
	loss, err := c.losses(a, s, lost)
	if err != nil {
		return err
	}
	c.outcome = outcome{State: "recovered", Node: string(best.ID), Losses: loss}
	if err := c.confirm("recover"); err != nil {
		return err
	}
	to := a
	if best.ID != s.Asked {
		there := c.target
		there.addr = there.addressOf(best)
		if to, err = there.dial(); err != nil {
			return fmt.Errorf("the recovery needs node %s, which has the newest cluster metadata.\n  problem: %w", best.ID, err)
		}
		defer to.close()
	}
	if _, err := to.ask(append([]string{"NODE", "RECOVER"}, lost...)...); err != nil {
		return err
	}
	if err := c.kept(to, loss); err != nil {
		return err
	}
	c.led(to)
	fmt.Fprintf(c.std.out, "Recovered. Start replacement nodes with --join, and follow the resync with %s.\n", c.command("status", "--watch"))
	return nil
}

// givenUp are the nodes named, if they may be given up.
func givenUp(s *cluster.Status, names []string) (lost []string, err error) {
	if hasQuorum(s) {
		return nil, remedy.Errorf("recovery is not needed: the cluster still has quorum. To replace a permanently lost node, run %s", remedy.Cached("remove", "NODE", "--dead"))
	}
	for _, name := range names {
		name = strings.TrimSpace(name)
		if !isMember(s, name) && slices.Contains(s.Meta.Voters, name) { // removed, but stopped before it lost its vote
			lost = append(lost, name)
			continue
		}
		n, err := find(s.Nodes, name)
		if err != nil {
			return nil, err
		}
		if n.Answers {
			return nil, fmt.Errorf("node %s is still responding, so it is not lost: stop it or omit it from --lost", n.ID)
		}
		lost = append(lost, n.ID)
	}
	return lost, nil
}

// newest is the node that answers with the longest log of the metadata.
func newest(s *cluster.Status) *cluster.NodeStatus {
	var best *cluster.NodeStatus
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Answers && (best == nil || cmp.Or(cmp.Compare(n.MetaTerm, best.MetaTerm), cmp.Compare(n.MetaIndex, best.MetaIndex)) > 0) {
			best = n
		}
	}
	return best
}
