package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cmd/internal/overview"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/activity"
)

const (
	exitDown     = 3 // something is not served
	exitDegraded = 4 // all is served, but something is wrong
)

// shown is what a tool shows of a cluster.
type shown struct {
	what  string // NODE's subcommand
	write func(w io.Writer, reply []byte, look style) (state string, err error)
	hints bool // mention a cache that is too small, or a node that is only cut off
}

func newStatusCommand() *cobra.Command {
	cmd := newShowCommand(shown{what: "STATUS", write: writeStatus, hints: true})
	cmd.Use, cmd.Short = "status", "Show cluster or node health, hit ratio, problems and suggested fixes"
	cmd.Long = `Show the cluster's health, hit ratio, data size and nodes. The output also lists replica moves
in progress, and suggests a fix for each problem. You can connect to any node of the cluster.

The exit code is 0 if all partitions are available and 3 if the cluster is down. A degraded
cluster has a leader for all keys, but tolerates fewer failures than usual, refuses writes or
keeps returning errors. For a degraded cluster, the exit code is 0 by default and 4 with --strict.

The command also works on a standalone node, with the same exit codes. A standalone node is
down if it cannot write its append-only log. It is degraded if its last snapshot failed, if
the link to its master is down, or if it refuses writes or keeps returning errors.`
	cmd.Example = `  cached status --watch
  cached status --strict > /dev/null || echo "look at the cluster"`
	cmd.Flags().Bool("strict", false, "exit with code 4 if the cluster is degraded")
	cmd.MarkFlagsMutuallyExclusive("strict", "watch")
	return cmd
}

func newNodesCommand() *cobra.Command {
	cmd := newShowCommand(shown{what: "LIST", write: writeNodes})
	cmd.Use, cmd.Short = "nodes", "List the nodes of a cluster"
	return cmd
}

func newPartitionsCommand() *cobra.Command {
	cmd := newShowCommand(shown{what: "PARTITIONS", write: writePartitions})
	cmd.Use, cmd.Short = "partitions", "Show the leader, size, replication lag and evictions of each partition"
	cmd.Long = `Show the leader, size, replicas and evictions of each partition. Lag is given in log entries.
The EVICTED column shows the number of evicted keys, as counted by the partition's leader.
Restarting the leader's node or running CONFIG RESETSTAT on it resets the count.

With --verify, all replicas of each partition compute a checksum at the same log position.
The replicas keep serving clients. A replica that differs from the majority is resynced. The
exit code is 3 if a replica differs, and 1 if some replicas could not be compared.`
	cmd.Flags().Bool("verify", false, "compare the data of all replicas")
	cmd.MarkFlagsMutuallyExclusive("verify", "watch")
	return cmd
}

func newShowCommand(s shown) *cobra.Command {
	var t target
	cmd := &cobra.Command{Args: cobra.NoArgs}
	f := cmd.Flags()
	watch := f.Bool("watch", false, "refresh every second")
	output := addOutput(f, "table", "json")
	t.addFlags(f)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if output.value == "json" {
			s.write, s.hints = writeJSON, false
		}
		out := cmd.OutOrStdout()
		look := styleOf(out)
		if verify, err := f.GetBool("verify"); err == nil && verify {
			return t.verify(output.value, look, out)
		}
		state, err := t.show(s, *watch, look, out)
		if strict, _ := f.GetBool("strict"); err == nil && cmd.Name() == "status" {
			err = verdictOn(state, strict)
		}
		return err
	}
	return cmd
}

// verdictOn is what a script is told of a cluster. A degraded one serves: only who asks for it
// is told by the exit code.
func verdictOn(state string, strict bool) error {
	switch {
	case state == "down":
		return exitStatus(exitDown)
	case state != "ok" && strict:
		return exitStatus(exitDegraded)
	}
	return nil
}

// clearScreen goes to the top left and erases what stands below.
const clearScreen = "\x1b[H\x1b[J"

func (t *target) show(s shown, watch bool, look style, out io.Writer) (state string, err error) {
	a, err := t.dial()
	if err != nil {
		return "", err
	}
	defer a.close()
	for {
		reply, err := a.nodeJSON(s.what)
		if err != nil {
			return "", err
		}
		var page bytes.Buffer
		if watch && look.terminal {
			page.WriteString(clearScreen)
		}
		if state, err = s.write(&page, t.runnableJSON(reply), look); err != nil {
			return "", fmt.Errorf("cannot parse the reply from %s: %w", a.addr, err)
		}
		if s.hints {
			if state == "down" {
				t.noteMajority(&page, reply)
			}
			if hint := a.sizeHint(); hint != "" {
				fmt.Fprintf(&page, "\nnote: %s Run %s for details.\n", hint, t.command("advise"))
			}
		}
		if _, err := out.Write(page.Bytes()); err != nil || !watch {
			return state, err
		}
		time.Sleep(time.Second)
	}
}

func writeJSON(w io.Writer, reply []byte, _ style) (state string, err error) {
	var b bytes.Buffer
	if err := json.Indent(&b, reply, "", "  "); err != nil {
		return "", err
	}
	b.WriteByte('\n')
	var s struct{ State string }
	_ = json.Unmarshal(reply, &s) // a list has none
	_, err = w.Write(b.Bytes())
	return s.State, err
}

func writeStatus(w io.Writer, reply []byte, look style) (state string, err error) {
	var single overview.Standalone
	if json.Unmarshal(reply, &single) == nil && single.Mode == overview.ModeStandalone {
		writeStandalone(w, &single, look)
		return single.State, nil
	}
	var s cluster.Status
	if err := json.Unmarshal(reply, &s); err != nil {
		return "", err
	}
	fmt.Fprintf(w, "cluster     %s (%s): %s\n", s.Name, short(s.Cluster), look.state(s.State))
	leader := "led by " + s.Meta.Leader
	if s.Meta.Leader == "" {
		leader = "no leader"
	}
	fmt.Fprintf(w, "metadata    %s; %d of %d voters reachable, %d needed for quorum\n", leader, s.Meta.Alive, len(s.Meta.Voters), s.Meta.Needed)
	fmt.Fprintf(w, "partitions  %d of %d have a leader; %d are fully replicated (%d replicas each)\n", s.Led, s.Count, s.Healthy, s.Copies)
	writeCacheStatus(w, s.Cache)
	writeLimits(w, &s)
	writeSplitStatus(w, &s)
	writeColocationStatus(w, s.Colocation)
	writeCacheSummary(w, &s)
	var protected float64
	for i := range s.Nodes {
		protected = max(protected, s.Nodes[i].Protected)
	}
	writeProtected(w, protected, " on the fullest node")
	writeNextExpiry(w, s.CheckCertificates(time.Now()))
	fmt.Fprintln(w)
	nodeTable(w, s.Nodes)
	moveTable(w, &s, look)
	writeProblems(w, s.Problems, look)
	writeNotes(w, s.Notes)
	return s.State, nil
}

func writeNotes(w io.Writer, notes []string) {
	for _, n := range notes {
		fmt.Fprintf(w, "\nnote: %s\n", n)
	}
}

func writeProblems(w io.Writer, problems []cluster.Problem, look style) {
	for _, p := range problems {
		fmt.Fprintf(w, "\n%s %s\n  fix: %s\n", look.mark(p.Down), activity.Text(p.What), activity.Text(p.Remedy))
	}
}

func countOf(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

func writeCacheStatus(w io.Writer, c *cluster.CacheStatus) {
	if c == nil || len(c.Databases) == 0 {
		return
	}
	fmt.Fprintf(w, "cache       %s: %s, %s, no disk", retention.NameDatabases(c.Databases), countOf(c.Count, "partition"), countOf(c.Copies, "replica"))
	if d := c.Data; d != nil {
		fmt.Fprintf(w, "; %s in %d keys", size(d.Bytes.Total), d.Keys.Total)
	}
	fmt.Fprintln(w)

	// Nodes of earlier releases report no risk.
	if r := c.Risk; r.Failures > 0 {
		cause := "the next node failure"
		if r.Failures > 1 {
			cause = "two node failures together"
		}
		fmt.Fprintf(w, "cache risk  %s could lose %.0f %% of the cache", cause, math.Ceil(100*r.Share))
		if r.Share < 1 && len(r.Databases) > 0 {
			fmt.Fprintf(w, ", and all values in %s", retention.NameDatabases(r.Databases))
		}
		fmt.Fprintln(w)
	}
}

// writeCacheSummary writes the hit ratio and the distribution of data.
func writeCacheSummary(w io.Writer, s *cluster.Status) {
	if l := s.Lookups; l != nil {
		if total := l.Hits + l.Misses; total > 0 {
			fmt.Fprintf(w, "hit ratio   %.1f %% in the last minute (%.1f lookups per second)\n", 100*l.Hits/total, total)
		} else {
			fmt.Fprintln(w, "hit ratio   no lookups in the last minute")
		}
	}
	switch d := s.Data; {
	case d == nil:
	case s.Cache != nil && s.Cache.Data != nil:
		fmt.Fprintf(w, "data        %s in %d keys outside the cache\n", size(d.Bytes.Total), d.Keys.Total)
		fmt.Fprintf(w, "evictions   %d keys in the cache, %d outside it\n", s.Cache.Data.Evicted.Total, d.Evicted.Total)
	default:
		fmt.Fprintf(w, "data        %s in %d keys; %s to %s per partition\n", size(d.Bytes.Total), d.Keys.Total, size(d.Bytes.Min), size(d.Bytes.Max))
		fmt.Fprintf(w, "evictions   %d keys; %d to %d per partition\n", d.Evicted.Total, d.Evicted.Min, d.Evicted.Max)
	}
}

func writeNodes(w io.Writer, reply []byte, _ style) (string, error) {
	var list []cluster.NodeStatus
	err := json.Unmarshal(reply, &list)
	if err == nil {
		wideNodeTable(w, list)
	}
	return "", err
}

func writePartitions(w io.Writer, reply []byte, _ style) (string, error) {
	var list []cluster.PartitionStatus
	err := json.Unmarshal(reply, &list)
	if err == nil {
		partitionTable(w, list)
	}
	return "", err
}

// short is enough of a random id to tell it from others.
func short(id string) string { return id[:min(len(id), 8)] }
