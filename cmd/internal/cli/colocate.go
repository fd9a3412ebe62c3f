package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/internal/layout"
)

const (
	// scanPatience is the timeout of a request for which the cluster scans its keys.
	scanPatience = 5 * time.Minute
	// colocatedWarning is the share of their room from which doctor warns about the colocated keys.
	colocatedWarning = 0.7
)

func newColocateCommand() *cobra.Command {
	var c change
	cmd := &cobra.Command{
		Use:   "colocate [PREFIX...]",
		Short: "Keep the keys that transactions use in one partition",
		Long: `Keep all keys with these prefixes in one partition, so that their transactions, scripts and queues
stay fast on any number of nodes. Existing keys move atomically while clients pause briefly.
A rule cannot be removed. '*' means all keys, and '!PREFIX' is an exception.

Without arguments, the command proposes the prefixes that recent transactions used. It shows the
size of the keys, the effect on capacity and the pause, and asks for confirmation.

If the keys exceed cluster-max-write (64 MB by default), nothing changes. In that case, create a
cluster with the colocate setting, and move to it with cached migrate.

A move requires every node, and waits for resyncs, backups and migrations.`,
		Example: `  cached colocate --dry-run
  cached colocate bull: session: --yes
  cached colocate '*' '!cache:'`,
		Args: func(_ *cobra.Command, args []string) error {
			rules, err := layout.ParseRules(args...)
			if err == nil && rules == nil && len(args) > 0 {
				return errors.New("a prefix cannot be empty")
			}
			return err
		},
	}
	f := cmd.Flags()
	f.BoolVar(&c.yes, "yes", false, "skip the confirmation prompt")
	dryRun := f.Bool("dry-run", false, "show the effects, but change nothing")
	timeout := f.Duration("timeout", 2*time.Minute, "how long to retry while the keys cannot move")
	c.output = addOutput(f, "text", "json")
	c.addFlags(f)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return c.run(func(c *change) error { return c.colocate(args, *dryRun, *timeout) })(cmd, nil)
	}
	return cmd
}

func (c *change) colocate(rules []string, dryRun bool, timeout time.Duration) error {
	a, err := c.dial()
	if err != nil {
		return err
	}
	defer a.close()
	s, err := a.status()
	switch {
	case err != nil && isStandalone(err):
		return fmt.Errorf("%s is a standalone node, so all its keys are already together", a.addr)
	case err != nil:
		return err
	case s.Count == 0:
		return fmt.Errorf("%s has not joined a cluster yet; run cached status for the reason", a.addr)
	case s.Feature < meta.FeatureRelease9:
		return errors.New("some nodes do not support colocated prefixes; upgrade all nodes first")
	}
	p, err := c.propose(a, rules, timeout)
	if err != nil {
		return err
	}
	c.outcome.State = "unchanged"
	writeColocationEffects(c.std.out, s, p)
	if p.Refusal != "" {
		return errors.New(p.Refusal)
	}
	if dryRun || !p.Changes {
		return nil
	}
	if err := c.confirm("colocate"); err != nil {
		return err
	}
	if err := c.retry(timeout, func() error {
		_, err := a.askFor(scanPatience, append([]string{"NODE", "COLOCATE"}, p.Added...)...)
		return err
	}); err != nil {
		return err
	}
	c.outcome.State = "colocated"
	fmt.Fprintf(c.std.out, "The keys are colocated. The rules are now: %s\n", strings.Join(p.Rules, " "))
	return nil
}

// propose returns the effect of rules, or of the detected prefixes if there are none, and adds it to the outcome.
func (c *change) propose(a *asked, rules []string, timeout time.Duration) (*cluster.ColocationProposal, error) {
	err := c.retry(timeout, func() (err error) {
		c.outcome.Colocation, err = a.proposal(rules...)
		return err
	})
	return c.outcome.Colocation, err
}

func (a *asked) proposal(rules ...string) (*cluster.ColocationProposal, error) {
	r, err := a.askFor(scanPatience, append([]string{"NODE", "COLOCATION"}, rules...)...)
	if err != nil {
		return nil, err
	}
	p := new(cluster.ColocationProposal)
	return p, json.Unmarshal(r.Str, p)
}

// retry repeats a step of a split or a move. It backs off, because a failed attempt may have paused the clients.
func (c *change) retry(timeout time.Duration, attempt func() error) error {
	deadline := time.Now().Add(timeout)
	for wait := time.Second; ; wait = min(2*wait, time.Minute) {
		err := attempt()
		if err == nil || !isTemporary(err) {
			return err
		}
		_, reason, _ := strings.Cut(err.Error(), " ")
		if !time.Now().Before(deadline) {
			return errors.New(reason)
		}
		fmt.Fprintf(c.std.err, "%s (retrying)\n", c.runnable(reason))
		time.Sleep(min(wait, time.Until(deadline)))
	}
}

func isTemporary(err error) bool {
	return errcode.Is(err, "UNKNOWNOUTCOME", "CLUSTERDOWN", errcode.NotReady)
}

func writeColocationEffects(w io.Writer, s *cluster.Status, p *cluster.ColocationProposal) {
	writeProposedPrefixes(w, p)
	switch {
	case len(p.Added) == 0:
		fmt.Fprintln(w, "Recent transactions suggest no new rule. To add one anyway, name its prefix.")
		return
	case !p.Changes:
		fmt.Fprintln(w, "These keys are already colocated.")
		return
	}
	when := ""
	if s.Split != nil && !s.Split.Done {
		when = " after a split"
	}
	switch {
	case p.Before == nil || p.After == nil:
		fmt.Fprintln(w, "capacity  unknown, because a node has not reported its memory")
	case size(p.Before.Bytes) == size(p.After.Bytes):
		fmt.Fprintf(w, "capacity  stays at about %s%s\n", size(p.After.Bytes), when)
	default:
		fmt.Fprintf(w, "capacity  about %s instead of %s%s, if that share stays the same\n", size(p.After.Bytes), size(p.Before.Bytes), when)
	}
	fmt.Fprint(w, "\nColocated keys must fit on one node. A rule cannot be removed.\n")
}

func writeProposedPrefixes(w io.Writer, p *cluster.ColocationProposal) {
	if p.Changes {
		for _, rule := range p.Added {
			if prefix, exception := strings.CutPrefix(rule, "!"); exception {
				fmt.Fprintf(w, "except    %s\n", prefix)
			} else {
				fmt.Fprintf(w, "colocate  %s (%d keys, %s)\n", rule, p.Prefixes[rule].Keys, size(p.Prefixes[rule].Bytes))
			}
		}
		fmt.Fprintf(w, "move      %s (the limit is %s); %.0f %% of the data is then colocated\n", size(p.Total.Bytes), size(p.Limit), 100*p.Share)
		fmt.Fprintf(w, "pause     about %s\n", p.Pause.Round(10*time.Millisecond))
	}
	for _, x := range p.Skipped {
		fmt.Fprintf(w, "skipped   transactions on %s keys are slow across partitions; %s\n", cmp.Or(x.Prefix, "some"), x.Why)
	}
}

func writeColocationStatus(w io.Writer, x *cluster.ColocationStatus) {
	if x == nil {
		return
	}
	fmt.Fprintf(w, "colocated   %s", strings.Join(x.Rules, " "))
	if x.Room > 0 {
		fmt.Fprintf(w, " (about %s of at most %s, on %s)", size(x.Bytes), size(x.Room), strings.Join(x.Nodes, ", "))
	}
	fmt.Fprintln(w)
}

func (d *diagnosis) colocation(x *cluster.ColocationStatus) {
	switch {
	case x == nil || x.Room == 0:
	case float64(x.Bytes) >= colocatedWarning*float64(x.Room):
		d.warn("cluster", "raise maxmemory on "+strings.Join(x.Nodes, ", ")+", or delete colocated keys. They cannot spread to further nodes",
			"the colocated keys take about %s of the %s that their nodes have room for", size(x.Bytes), size(x.Room))
	default:
		d.ok("cluster", "the colocated keys take about %s of at most %s", size(x.Bytes), size(x.Room))
	}
}

// costlyFix returns the advice for a costly workload. p is nil if the cluster could not make a proposal.
func (d *diagnosis) costlyFix(p *cluster.ColocationProposal) string {
	switch {
	case p == nil:
		return "to keep its keys in one partition, run " + d.commands.Suggest("colocate")
	case len(p.Added) == 0:
		return "give all keys that it uses the same hash tag, or move it to a cluster with one partition. To see why no rule is proposed, run " + d.commands.Suggest("colocate", "--dry-run")
	}
	args := []string{"colocate"}
	if !strings.Contains(" "+strings.Join(p.Added, " "), " -") { // such a prefix would be read as a flag
		for _, prefix := range p.Added {
			args = append(args, "'"+prefix+"'") // detected prefixes contain no quotes
		}
	}
	return "to keep its keys in one partition, run " + d.commands.Suggest(args...)
}
