package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cmd/internal/node"
	"github.com/cachedserver/cached/internal/layout"

	"github.com/spf13/cobra"
)

// change is what a tool is to do to a node.
type change struct {
	target
	node            string
	undo, dead, yes bool
	allowEmpty      bool // partitions may begin empty
	noWait          bool
	ifMember        bool
	output          *choice
	std             streams // in JSON, what goes on is told to people on std.err, and std.out is that, too
	outcome         outcome
}

// outcome is what a tool has changed.
type outcome struct {
	State   string               `json:"state"` // "drained", "carrying", "removed", "recovered", "begun", ...
	Node    string               `json:"node,omitempty"`
	Losses  *losses              `json:"losses,omitempty"`
	Split   *cluster.SplitStatus `json:"split,omitempty"` // of a dry run
	Nodes   []*nodePlan          `json:"nodes,omitempty"` // of config set
	Skipped []string             `json:"skipped,omitempty"`
	text    string

	Colocation *cluster.ColocationProposal `json:"colocation,omitempty"`
	Eviction   *evictionPreview            `json:"eviction,omitempty"`
	App        *appOutcome                 `json:"app,omitempty"`
	Warnings   []string                    `json:"warnings,omitempty"`
}

func (o outcome) writeTable(w io.Writer, _ style) error {
	_, err := fmt.Fprintln(w, o.text)
	return err
}

func newDrainCommand() *cobra.Command {
	var c change
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move all leaders and replicas off a node",
		Long: `Move all leaders and replicas from a node to the other nodes, and wait until it is empty. The
cluster keeps serving requests. If the other nodes lack memory for the data, they evict keys.
NODE is a node id, a unique prefix of an id, or host:port.

The node remains a member and may still count towards quorum. Return it to service with --undo,
or retire it with cached remove.

You do not need to drain a node to restart it, because SIGTERM transfers leadership.`,
		Args: cobra.ExactArgs(1),
		RunE: c.run((*change).drain),
	}
	f := cmd.Flags()
	f.BoolVar(&c.undo, "undo", false, "allow the node to hold replicas again")
	f.BoolVar(&c.noWait, "no-wait", false, "do not wait for the drain to finish; follow the progress with cached status --watch")
	c.output = addOutput(f, "text", "json")
	c.addFlags(f)
	return cmd
}

func newRemoveCommand() *cobra.Command {
	var c change
	cmd := &cobra.Command{
		Use:   "remove NODE...",
		Short: "Remove a node from the cluster permanently",
		Long: `Drain nodes and remove them from the cluster. Afterwards, stop their processes and delete their data
directories; otherwise they rejoin at their next start. The removal waits while the protected keys
do not fit on the other nodes. To cancel it, run cached drain NODE --undo.

Use --dead for a node that is permanently lost. Its replicas are declared lost immediately.
Partitions that lose their majority recover from the most complete surviving replica.
With --dead, the command asks for confirmation. It fails if the node is still reachable.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, names []string) error {
			switch {
			case !c.dead:
				return c.run(func(c *change) error { return c.remove(names) })(cmd, names)
			case len(names) > 1 || c.ifMember:
				return usageError("use --dead with one node, and without --if-member")
			}
			return c.run((*change).removeDead)(cmd, names)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&c.dead, "dead", false, "declare the node permanently lost")
	f.BoolVar(&c.allowEmpty, "allow-empty", false, "if a partition has no surviving replica, recreate it with no keys (default: abort without changes)")
	f.BoolVar(&c.yes, "yes", false, "skip the confirmation prompt")
	f.BoolVar(&c.ifMember, "if-member", false, "skip each NODE that is not the exact id of a member")
	f.BoolVar(&c.noWait, "no-wait", false, "do not wait for the removal to finish")
	c.output = addOutput(f, "text", "json")
	c.addFlags(f)
	return cmd
}

// run is the RunE of a subcommand that makes a change.
func (c *change) run(do func(*change) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		outliveReader()
		c.std = streamsOf(cmd)
		if len(args) > 0 {
			c.node = args[0]
		}
		out := c.std.out
		if c.output.json() {
			c.std.out = c.std.err
		}
		if err := do(c); err != nil || !c.output.json() {
			return err
		}
		return printJSON(out, c.outcome)
	}
}

// begin connects and finds the node that is meant.
func (c *change) begin() (*asked, *cluster.Status, *cluster.NodeStatus, error) {
	a, err := c.dial()
	if err != nil {
		return nil, nil, nil, err
	}
	s, err := a.status()
	if err != nil {
		a.close()
		return nil, nil, nil, err
	}
	n, err := find(s.Nodes, c.node)
	if err != nil {
		a.close()
		return nil, nil, nil, err
	}
	c.outcome.Node = string(n.ID)
	return a, s, n, nil
}

func (c *change) drain() error {
	a, s, n, err := c.begin()
	if err != nil {
		return err
	}
	defer a.close()
	if c.undo {
		if _, err := a.ask("NODE", "UNDRAIN", n.ID); err != nil {
			return err
		}
		c.outcome.State = "carrying"
		fmt.Fprintf(c.std.out, "%s can hold replicas again\n", n.ID)
		return nil
	}
	c.warnOfDrain(s, n)
	if _, err := a.ask("NODE", "DRAIN", n.ID); err != nil {
		return err
	}
	return c.follow(a, n.ID, "drained", "is drained: it holds no replicas")
}

// remove drains all the nodes together, so that no replica moves to a node that is removed next.
func (c *change) remove(names []string) error {
	a, err := c.dial()
	if err != nil {
		return err
	}
	defer a.close()
	s, err := a.status()
	if err != nil {
		return err
	}
	var ids []string
	for _, name := range names {
		n, err := find(s.Nodes, name)
		switch {
		case c.ifMember && !isMember(s, name):
			fmt.Fprintf(c.std.out, "%s is not a member\n", name)
		case err != nil:
			return err
		case !slices.Contains(ids, n.ID):
			if !n.Answers {
				fmt.Fprintf(c.std.err, "%s is unreachable; if it is permanently lost, use --dead to replace it immediately\n", n.ID)
			}
			c.warnOfDrain(s, n)
			ids, n.State = append(ids, n.ID), "draining" // the next warning must not count on this node
		}
	}
	c.outcome = outcome{State: "removed", Node: strings.Join(ids, ",")}
	for _, id := range ids {
		if _, err := a.ask("NODE", "REMOVE", id); err != nil {
			return err
		}
	}
	for _, id := range ids {
		if err := c.follow(a, id, "removed", "was removed from the cluster: stop its process and delete its data directory"); err != nil || c.noWait {
			return err
		}
	}
	return nil
}

func (c *change) removeDead() error {
	a, s, n, err := c.begin()
	if err != nil {
		return err
	}
	defer a.close()
	if n.Answers {
		return fmt.Errorf("%s is still responding, so it is not dead. Stop the node first, or omit --dead", n.ID)
	}
	fmt.Fprintf(c.std.out, "%s will be declared permanently lost. Never restart it with its current data.\n", n.ID)
	loss, err := c.losses(a, s, []string{n.ID})
	if err != nil {
		return err
	}
	c.outcome.Losses = loss
	if err := c.confirm(n.ID); err != nil {
		return err
	}
	if _, err := a.ask("NODE", "REMOVE", n.ID, "DEAD"); err != nil {
		return err
	}
	if err := c.follow(a, n.ID, "removed", "was removed from the cluster"); err != nil || c.noWait {
		return err
	}
	return c.kept(a, loss)
}

// partitions returns the durable partitions. The cache needs no recovery, and emptying it loses nothing.
func (a *asked) partitions() (list []cluster.PartitionStatus, err error) {
	err = a.view(&list, "NODE", "PARTITIONS")
	return slices.DeleteFunc(list, func(p cluster.PartitionStatus) bool { return p.Kind == layout.Cache.String() }), err
}

// follow shows how a node is freed, until nothing is left on it. state is what it is then, done the same for people.
func (c *change) follow(a *asked, id, state, done string) error {
	c.outcome.State = state
	if c.noWait {
		c.outcome.State = "begun"
		fmt.Fprintf(c.std.out, "started; follow the progress with %s\n", c.command("status", "--watch"))
		return nil
	}
	look := style{terminal: node.IsTerminal(c.std.out)}
	first, last, moved, listed := 0, "", time.Now(), time.Now()
	told := map[string]bool{} // by remedy
	for {
		s, err := a.status()
		if err != nil {
			return err
		}
		i := slices.IndexFunc(s.Nodes, func(n cluster.NodeStatus) bool { return n.ID == id })
		// A node loses its vote shortly after its membership. Stopping it earlier could cost the metadata its quorum.
		if i < 0 && !c.dead && slices.Contains(s.Meta.Voters, id) && isMember(s, s.Asked) && time.Since(listed) < askPatience {
			time.Sleep(200 * time.Millisecond)
			continue
		}
		if i < 0 || s.Nodes[i].Replicas == 0 && s.Nodes[i].State == "draining" && state == "drained" {
			if look.terminal && last != "" {
				fmt.Fprintln(c.std.out)
			}
			fmt.Fprintf(c.std.out, "%s %s\n", id, done)
			if state == "drained" {
				fmt.Fprintln(c.std.out, c.stopAdvice(s, id))
			}
			return nil
		}
		left := s.Nodes[i].Replicas
		first, listed = max(first, left), time.Now()
		if line := fmt.Sprintf("%s done; %d of %d replicas remain on %s", look.bar(int64(first-left), int64(first)), left, first, id); line != last {
			last, moved = line, time.Now()
			c.tell(look, line)
		}
		if time.Since(moved) > stuckAfter {
			if err := stuck(s, id); err != nil {
				return err
			}
			for _, p := range s.Problems {
				if !told[p.Remedy] {
					told[p.Remedy] = true
					fmt.Fprintf(c.std.err, "\nstill waiting for the replicas of %s to move.\n  problem: %s\n  fix: %s\n", id, p.What, p.Remedy)
				}
			}
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func isMember(s *cluster.Status, id string) bool {
	return slices.ContainsFunc(s.Nodes, func(n cluster.NodeStatus) bool { return n.ID == id })
}

// stuckAfter is how long nothing may move before it is asked what is in the way.
const stuckAfter = 8 * time.Second

// stuck tells what is in the way of what was begun; nil: nothing but time.
func stuck(s *cluster.Status, id string) error {
	for _, p := range s.Problems {
		if p.Down {
			return fmt.Errorf("cannot move replicas off %s yet. The move resumes by itself once this problem is fixed.\n  problem: %s\n  fix: %s", id, p.What, p.Remedy)
		}
	}
	return nil
}

func (c *change) tell(look style, line string) {
	if look.terminal {
		fmt.Fprintf(c.std.out, "\r\x1b[K%s", line)
	} else {
		fmt.Fprintln(c.std.out, line)
	}
}

var errNotConfirmed = errors.New("no changes were made")

// confirm has a person write a word, unless --yes was given.
func (c *change) confirm(word string) error {
	if c.yes {
		return nil
	}
	fmt.Fprintf(c.std.out, "Type %s to continue: ", word)
	line, err := bufio.NewReader(c.std.in).ReadString('\n')
	if err != nil && line == "" || strings.TrimSpace(line) != word {
		return errNotConfirmed
	}
	return nil
}
