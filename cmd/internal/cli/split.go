package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
)

func newSplitCommand() *cobra.Command {
	var c change
	cmd := &cobra.Command{
		Use:   "split",
		Short: "Split the only partition of a cluster into 16",
		Long: `Split a cluster that was created with --partitions auto, so that its keys and leaders can spread
over all nodes. Clients pause briefly. A split cannot be undone.

The command first shows the capacity to be gained, the share of recent commands that would span
partitions, and the ordering that changes. It then asks for confirmation. It succeeds without
changes if the cluster has already been split.

A split requires every node, and waits for resyncs, backups and migrations.`,
		Example: `  cached split --dry-run
  cached split --yes`,
		Args: cobra.NoArgs,
	}
	f := cmd.Flags()
	f.BoolVar(&c.yes, "yes", false, "skip the confirmation prompt")
	dryRun := f.Bool("dry-run", false, "show the effects, but do not split")
	timeout := f.Duration("timeout", 30*time.Second, "how long to retry while the cluster cannot split")
	c.output = addOutput(f, "text", "json")
	c.addFlags(f)
	cmd.RunE = c.run(func(c *change) error { return c.split(*dryRun, *timeout) })
	return cmd
}

func (c *change) split(dryRun bool, timeout time.Duration) error {
	a, err := c.dial()
	if err != nil {
		return err
	}
	defer a.close()
	s, err := a.status()
	switch {
	case err != nil && isStandalone(err):
		return fmt.Errorf("%s is a standalone node and has no partitions. To create a cluster, restart it with --cluster-enabled yes --partitions auto", a.addr)
	case err != nil:
		return err
	case s.Count == 0:
		return fmt.Errorf("%s has not joined a cluster yet; run cached status for the reason", a.addr)
	case s.Split == nil:
		return fmt.Errorf("the cluster was created with partitions %d, which cannot change. Use cached migrate to move its data to a cluster with --partitions auto", s.Count)
	case s.Split.Done:
		c.outcome.State = "split"
		fmt.Fprintf(c.std.out, "The cluster has already been split into %d partitions.\n", s.Count)
		return nil
	}
	writeSplitEffects(c.std.out, s)
	if dryRun {
		c.outcome.State, c.outcome.Split = "unchanged", s.Split
		return nil
	}
	if err := c.confirm("split"); err != nil {
		return err
	}
	if err := c.retrySplit(a, time.Now().Add(timeout)); err != nil {
		return err
	}
	c.outcome.State = "split"
	c.suggest(fmt.Sprintf("The cluster now has %d partitions. Follow their moves with cached status --watch.", layout.SplitCount))
	return nil
}

// retrySplit backs off, because a failed attempt may have paused the clients.
func (c *change) retrySplit(a *asked, deadline time.Time) error {
	for wait := time.Second; ; wait = min(2*wait, time.Minute) {
		_, err := a.ask("NODE", "SPLIT")
		if err == nil {
			return nil
		}
		code, reason, _ := strings.Cut(err.Error(), " ")
		if code != "UNKNOWNOUTCOME" && code != "CLUSTERDOWN" && !strings.HasPrefix(reason, "cannot split: ") {
			return err
		}
		if s, err := a.status(); err == nil && s.Split != nil && s.Split.Done {
			return nil
		}
		if !time.Now().Before(deadline) {
			return errors.New(reason)
		}
		fmt.Fprintf(c.std.err, "%s (retrying)\n", c.runnable(reason))
		time.Sleep(min(wait, time.Until(deadline)))
	}
}

func writeSplitEffects(w io.Writer, s *cluster.Status) {
	fmt.Fprintf(w, "A split turns the partition into %d, and pauses clients briefly. It cannot be undone.\n\n", layout.SplitCount)
	switch now, after := s.Capacity, s.Split.Capacity; {
	case now == nil || after == nil:
		fmt.Fprintln(w, "capacity  unknown, because a node has not reported its memory")
	case after.Bytes <= now.Bytes:
		fmt.Fprintf(w, "capacity  stays at about %s until you add nodes\n", size(now.Bytes))
	default:
		fmt.Fprintf(w, "capacity  grows from about %s to %s\n", size(now.Bytes), size(after.Bytes))
	}
	if r := s.Split.Rates; r.Commands > 0 {
		fmt.Fprintf(w, "commands  %.1f %% of recent commands would span partitions\n", 100*r.Spanning/r.Commands)
		fmt.Fprintf(w, "          %.1f %% are transactions, scripts or blocking pops that would slow down (%.1f per second)\n", 100*r.Transactions/r.Commands, r.Transactions)
	} else {
		fmt.Fprintln(w, "commands  no recent commands to measure")
	}
	fmt.Fprint(w, `ordering  Pipelined commands for different partitions can take effect out of order, and
          commands such as MSET, MGET and DEL are atomic only within each partition.
          To prevent both, set strict-order yes. Transactions and scripts stay atomic.

`)
}

// writeSplitStatus explains why a cluster has not split yet.
func writeSplitStatus(w io.Writer, x *cluster.SplitStatus) {
	if x == nil || x.Done {
		return
	}
	fmt.Fprintf(w, "split       %s\n", x.Explanation)
	if x.Advice != "" {
		fmt.Fprintf(w, "            advice: %s\n", x.Advice)
	}
}

func (d *diagnosis) split(x *cluster.SplitStatus) {
	switch {
	case x == nil || x.Done:
	case x.Advice != "":
		d.warn("cluster", x.Advice, "%s", x.Explanation)
	default:
		d.ok("cluster", "%s", x.Explanation)
	}
}
