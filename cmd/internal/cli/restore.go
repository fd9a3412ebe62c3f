package cli

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cmd/internal/backup"
	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/retention"
)

func newRestoreCommand() *cobra.Command {
	var (
		t         target
		d         backup.Destination
		guard     mirrorGuard
		databases databaseFlags
	)
	cmd := &cobra.Command{
		Use:   "restore PATH",
		Short: "Restore a backup into a running cluster, standalone node or Redis",
		Long: `Restore the output of cached backup into a running cluster of any size, a standalone node,
Redis or Redis Cluster. PATH is a directory, a tar file, or "-" for standard input. The entire
backup is verified before anything is written.

By default, the restore aborts without changes if a key in the backup already exists.
Existing users, functions, prefix rules and settings are kept unless you use --replace. A rule
that would expose protected keys to eviction is printed as a command instead of being added, unless
you use --replace, or the server has no rules and no keys that the rule covers. Keys keep their
original expiry times, and expired keys are skipped. If --replace will change your own password,
the command says so before it writes anything. Users are restored last.

With --app, --db or a database in the URL, only the keys of the chosen databases and missing function
libraries are restored. An application must exist on the server, and is restored into its current
databases.

After a cluster has lost some partitions, use --missing to restore the lost keys without
overwriting newer writes. Add --keys-only so that deleted users do not come back.

If the cluster mirrors keys that are in the backup, the command asks for confirmation, because
the restored keys also reach the other region.`,
		Example: `  cached restore /backups/monday --addr 10.0.0.7
  cached restore /backups/monday --missing --keys-only
  cached restore /backups/monday --app shop --replace
  ssh host cat monday.tar.zst | zstd -d | cached restore -`,
		Args: cobra.ExactArgs(1),
	}
	f := cmd.Flags()
	f.BoolVar(&d.Replace, "replace", false, "overwrite existing data; keys that are not in the backup are kept")
	f.BoolVar(&d.Missing, "missing", false, "restore only keys that do not exist on the server")
	f.BoolVar(&d.KeysOnly, "keys-only", false, "skip users, functions, prefix rules and settings")
	f.IntVar(&d.Parallel, "parallel", 2, "`number` of partitions to restore in parallel")
	databases.addFlags(f, "restore", true)
	databases.addAppFlag("restore")
	guard.addFlags(f)
	output := addOutput(f, "table", "json")
	t.addFlags(f)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if d.Choice, err = databases.choice(endpoint{}, t.endpoint); err != nil {
			return err
		}
		if d.Missing && d.Replace {
			return usageError("--missing skips existing keys and --replace overwrites them: choose one")
		}
		w := watched{streams: streamsOf(cmd), json: output.value == "json"}
		d.Dial, d.Addr, d.Notice, d.CommandLine = t.dialAny, t.addr, w.notice, t.redisCLICommand
		password, err := t.password()
		if err != nil {
			return err
		}
		d.User, d.Password = t.username(), password
		return w.restore(&d, args[0], &guard)
	}
	return cmd
}

// restored is what a restore tells programs.
type restored struct {
	Keys    int64   `json:"keys"`
	There   int64   `json:"left"` // they were there, and were left alone
	Expired int64   `json:"expired"`
	Seconds float64 `json:"seconds"`
}

func (w *watched) restore(d *backup.Destination, path string, guard *mirrorGuard) error {
	b, err := backup.Open(path, w.in)
	if err != nil {
		return err
	}
	defer b.Close()
	d.Watch = func(ask retention.Ask) (func([]byte), error) { return guard.see, guard.load(ask) }
	_, p, end := w.begin("checked")
	err = d.Prepare(b, p)
	end()
	if err != nil {
		return err
	}
	w.noteOmissions(b.Manifest, d.Databases)
	if err := guard.confirm(w.streams, "restore", path == "-"); err != nil {
		return err
	}
	began := time.Now()
	ctx, p, end := w.begin("restored")
	count, err := d.Restore(ctx, b, p)
	end()
	if err != nil && count.Keys > 0 {
		with := " with --replace"
		if d.Missing {
			with = ""
		}
		err = fmt.Errorf("%w\nThe restore stopped after %d keys. Once the cause is fixed, rerun the command%s", err, count.Keys, with)
	}
	if err != nil {
		return err
	}
	return w.restoredReport(d, &count, time.Since(began))
}

func (w *watched) restoredReport(d *backup.Destination, c *load.Count, took time.Duration) error {
	if w.json {
		return printJSON(w.out, restored{c.Keys, c.There, c.Expired, took.Seconds()})
	}
	where := d.Addr
	if d.Databases != nil {
		where = retention.NameDatabases(d.Databases.Targets()) + " of " + where
	}
	fmt.Fprintf(w.out, "%d keys restored into %s in %s\n", c.Keys, where, took.Round(time.Millisecond))
	if c.Expired > 0 {
		fmt.Fprintf(w.out, "%d keys had expired\n", c.Expired)
	}
	if c.There > 0 && d.Missing {
		fmt.Fprintf(w.out, "%d existing keys were skipped\n", c.There)
	} else if c.There > 0 {
		fmt.Fprintf(w.out, "%d keys were skipped because other clients wrote them during the restore\n", c.There)
	}
	return nil
}
