package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cmd/internal/node"
	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/store"
)

// deletion is a run of cached delete.
type deletion struct {
	target        target
	pattern, kind string
	db, count     int
	dryRun, yes   bool

	keys int64 // deleted so far, or listed by a dry run
}

func newDeleteCommand() *cobra.Command {
	var d deletion
	cmd := &cobra.Command{
		Use:   "delete PATTERN",
		Short: "Delete the keys that match a pattern",
		Long: `Delete the keys that match a glob-style pattern, such as 'session:*', from a node or its whole
cluster. Quote the pattern so that the shell does not expand it.

The keys are deleted in small steps with RM while clients continue to run. Keys that are written
in the meantime may remain. It is safe to interrupt the command and to run it again.

If the pattern matches every key, and both input and output are a terminal, the command asks for
confirmation first.`,
	}
	f := cmd.Flags()
	f.BoolVar(&d.dryRun, "dry-run", false, "list the matching keys and delete nothing")
	f.StringVar(&d.kind, "type", "", "delete only keys of this `type`: "+strings.Join(keyTypes(), ", "))
	f.IntVar(&d.db, "db", 0, "`number` of the database (default: the one in the URL, or 0)")
	f.IntVar(&d.count, "count", 1000, "`number` of keys to examine per step, at most 4096")
	f.BoolVar(&d.yes, "yes", false, "skip the confirmation prompt")
	d.target.addFlags(f)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 || args[0] == "" {
			return usageError("specify one pattern, in quotes, such as 'session:*'")
		}
		if d.count < 1 || d.count > 4096 {
			return usageError("--count must be between 1 and 4096")
		}
		if d.kind != "" && !slices.ContainsFunc(keyTypes(), func(name string) bool { return strings.EqualFold(name, d.kind) }) {
			return usageError(fmt.Sprintf("unknown --type %q; the types are %s", d.kind, strings.Join(keyTypes(), ", ")))
		}
		d.pattern = args[0]
		if !f.Changed("db") {
			d.db = int(d.target.endpoint.database)
		}
		if err := d.confirm(streamsOf(cmd)); err != nil {
			return err
		}
		ctx, stop := interruptible(cmd.Context())
		defer stop()
		return d.run(ctx, streamsOf(cmd))
	}
	return cmd
}

// keyTypes returns the names that TYPE can report for an existing key.
func keyTypes() (names []string) {
	for kind := range store.None {
		names = append(names, kind.String())
	}
	return names
}

// matchesEveryKey reports whether a pattern, such as * or ?*, has only wildcards and matches every non-empty name.
func matchesEveryKey(pattern string) bool {
	rest := strings.Trim(pattern, "*")
	return rest != pattern && (rest == "" || rest == "?")
}

// confirm asks a user at a terminal before every key is deleted.
func (d *deletion) confirm(std streams) error {
	in, isFile := std.in.(*os.File)
	if d.yes || d.dryRun || !matchesEveryKey(d.pattern) || !isFile || !node.IsTerminal(in) || !node.IsTerminal(std.out) {
		return nil
	}
	keys := "ALL keys"
	if d.kind != "" {
		keys += " of type " + d.kind
	}
	fmt.Fprintf(std.out, "This deletes %s in database %d of %s, and of its whole cluster if it has one.\n", keys, d.db, d.target.addr)
	return (&change{std: std}).confirm("delete")
}

// interruptible returns a context that the first SIGINT or SIGTERM cancels. A second signal ends the process.
func interruptible(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(parent, os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

func (d *deletion) run(ctx context.Context, std streams) error {
	a, err := d.target.dial()
	if err != nil {
		return err
	}
	defer a.close()
	if d.db != 0 {
		if _, err := a.ask("SELECT", strconv.Itoa(d.db)); err != nil {
			return err
		}
	}
	if !d.dryRun {
		outliveReader()
	}
	switch err := d.scan(ctx, a, std); {
	case err != nil && d.dryRun:
		return err
	case err != nil:
		return fmt.Errorf("stopped after deleting at least %s: %w", keysText(d.keys), err)
	case d.dryRun:
		fmt.Fprintf(std.err, "Would delete %s. Nothing was deleted.\n", keysText(d.keys))
	default:
		fmt.Fprintf(std.out, "Deleted %s.\n", keysText(d.keys))
	}
	return nil
}

func (d *deletion) scan(ctx context.Context, a *asked, std streams) error {
	total, _ := a.ask("DBSIZE") //nolint:errcheck // only the progress bar needs it
	bar, logged := newProgress(std.err), time.Now()
	defer bar.end()
	for cursor, examined := "0", int64(d.count); ctx.Err() == nil; examined += int64(d.count) {
		r, err := d.step(ctx, a, cursor)
		if err != nil {
			return err
		}
		if len(r.Elems) != 2 {
			return fmt.Errorf("unexpected RM reply: %s", protocol.Format(r))
		}
		state := "deleted "
		if d.dryRun {
			state = "found "
			bar.end()
			d.list(std.out, r.Elems[1].Elems)
		} else {
			d.keys += r.Elems[1].Int
		}
		if cursor = string(r.Elems[0].Str); cursor == "0" {
			return nil
		}
		if state += keysText(d.keys); bar.out != nil {
			bar.draw(state, min(examined, total.Int*99/100), total.Int)
		} else if time.Since(logged) >= 2*time.Second {
			fmt.Fprintln(std.err, state, "so far")
			logged = time.Now()
		}
	}
	return errors.New("interrupted")
}

// step calls RM. It retries during a failover, which is safe because a step can be repeated.
func (d *deletion) step(ctx context.Context, a *asked, cursor string) (protocol.Reply, error) {
	words := []string{"RM", cursor, "MATCH", d.pattern, "COUNT", strconv.Itoa(d.count)}
	if d.kind != "" {
		words = append(words, "TYPE", d.kind)
	}
	if d.dryRun {
		words = append(words, "DRYRUN")
	}
	for deadline := time.Now().Add(askPatience); ; time.Sleep(200 * time.Millisecond) {
		r, err := a.ask(words...)
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return r, err
		}
		if !errcode.Is(err, "CLUSTERDOWN", "TRYAGAIN", "UNKNOWNOUTCOME") {
			return r, err
		}
	}
}

func (d *deletion) list(out io.Writer, keys []protocol.Reply) {
	for _, key := range keys {
		fmt.Fprintln(out, activity.Text(string(key.Str)))
	}
	d.keys += int64(len(keys))
}

func keysText(n int64) string {
	if n == 1 {
		return "1 key"
	}
	return fmt.Sprint(n, " keys")
}
