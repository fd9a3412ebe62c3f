package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cmd/internal/backup"
	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/cmd/internal/node"
	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/rdb"
)

func newBackupCommand() *cobra.Command {
	var (
		t         target
		verify    bool
		source    backup.Source
		databases databaseFlags
	)
	cmd := &cobra.Command{
		Use:   "backup PATH",
		Short: "Back up a running cluster or standalone node",
		Long: `Back up all keys, users, functions, prefix rules and settings to a new directory. If PATH is
"-", write a tar stream to standard output. You can connect to any node of a cluster.
The keys of cache databases are omitted. With --app, --db or a database in the URL, the backup has
only the chosen databases.

The keys are captured at one point in time, so the backup contains each transaction completely
or not at all. With --per-partition, each partition is captured at a different time instead.

A tar stream is buffered in TMPDIR, which needs space for the entire backup.

The files contain all data and password hashes, but never the cluster secret. They are
unencrypted and readable only by their owner.`,
		Example: `  cached backup /backups/monday
  cached backup /backups/shop --app shop
  cached backup - | zstd | ssh host 'cat > monday.tar.zst'
  cached backup --verify /backups/monday`,
		Args: cobra.ExactArgs(1),
	}
	f := cmd.Flags()
	f.BoolVar(&verify, "verify", false, "verify the checksums and completeness of an existing backup")
	f.IntVar(&source.Parallel, "parallel", 1, "`number` of partitions to back up in parallel with --per-partition; higher is faster but slows clients down")
	f.BoolVar(&source.PerPartition, "per-partition", false, "back up each partition separately; needs less memory and temporary space, but the backup may contain partial transactions")
	databases.addFlags(f, "back up", false)
	databases.addAppFlag("back up")
	output := addOutput(f, "table", "json")
	t.addFlags(f)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if slices.ContainsFunc(databases.items, func(item string) bool { return strings.Contains(item, ":") }) {
			return usageError("a backup keeps the numbers of its databases: use SOURCE:TARGET with cached restore")
		}
		if source.Choice, err = databases.choice(t.endpoint, endpoint{}); err != nil {
			return err
		}
		w := watched{streams: streamsOf(cmd), json: output.value == "json"}
		if verify {
			return w.verifyBackup(args[0], source.Choice)
		}
		return w.takeBackup(&t, args[0], &source)
	}
	return cmd
}

// watched is a tool that takes long: it shows how far it is on standard error.
type watched struct {
	streams
	json bool
}

// begin shows progress until end is called. ctx ends when somebody interrupts the tool.
func (w *watched) begin(verb string) (ctx context.Context, p *backup.Progress, end func()) {
	outliveReader()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	p = &backup.Progress{Verb: verb}
	hide := p.Show(w.err, node.IsTerminal(w.err))
	return ctx, p, func() { hide(); stop() }
}

func (w *watched) notice(text string) { fmt.Fprintf(w.err, "%snote: %s\n", clearLine(w.err), text) }

func (w *watched) noteOmissions(m *backup.Manifest, chosen load.Databases) {
	if len(m.Databases) > 0 {
		w.notice("this backup covers only " + retention.NameDatabases(m.Databases))
	}
	if omitted, _ := chosen.Split(m.CacheDatabases); len(omitted) > 0 {
		w.notice("this backup omits the cache in " + retention.NameDatabases(omitted))
	}
	if m.MaySplitTransactions() {
		w.notice("the partitions in this backup were captured at different times, so a transaction that spans partitions may be incomplete")
	}
}

// clearLine wipes a progress bar, if there may be one.
func clearLine(out io.Writer) string {
	if node.IsTerminal(out) {
		return "\r\x1b[K"
	}
	return ""
}

// dialAny connects to any address as the flags say.
func (t *target) dialAny(addr string) (net.Conn, error) {
	other := *t
	other.addr = addr
	a, err := other.dial()
	if err != nil {
		return nil, err
	}
	// What is wrong with the port, or the password, is told here, with what helps.
	if _, err := a.ask("PING"); err != nil && !errcode.Is(err, "NOPERM", "CLUSTERDOWN") {
		a.close()
		return nil, err
	}
	return a.conn.Detach()
}

func (w *watched) takeBackup(t *target, path string, s *backup.Source) error {
	to, report, err := w.writerOf(path)
	if err != nil {
		return err
	}
	ctx, p, end := w.begin("copied")
	s.Dial, s.Addr, s.Progress, s.Notice = t.dialAny, t.addr, p, w.notice
	m, err := s.Take(ctx, to)
	if err != nil && ctx.Err() != nil {
		err = errors.New("interrupted before the backup was complete")
	}
	end()
	if err = errtext.Join(err, to.Close()); err != nil {
		return err
	}
	w.noteOmissions(m, nil)
	if w.json {
		return printJSON(report, m)
	}
	fmt.Fprintf(report, "%d keys from %s (%s) backed up in %s to %s\n", m.Keys, partitionsOf(m), size(m.Bytes), m.Ended.Sub(m.Began).Round(time.Millisecond), path)
	return nil
}

// writerOf is where a backup goes, and where is told what came of it.
func (w *watched) writerOf(path string) (to backup.Writer, report io.Writer, err error) {
	if path != "-" {
		to, err = backup.NewDirectory(path)
		return to, w.out, err
	}
	if node.IsTerminal(w.out) {
		return nil, nil, usageError("refusing to write a backup to a terminal: redirect the output or specify a directory")
	}
	return backup.NewStream(w.out), w.err, nil
}

func partitionsOf(m *backup.Manifest) string {
	switch {
	case m.Cluster == "":
		return "a standalone node"
	case m.Partitions == 1:
		return "1 partition"
	}
	return fmt.Sprintf("%d partitions", m.Partitions)
}

func printJSON(out io.Writer, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%s\n", b)
	return err
}

func (w *watched) verifyBackup(path string, choice backup.Choice) error {
	b, err := backup.Open(path, w.in)
	if err != nil {
		return err
	}
	defer b.Close()
	chosen, err := b.Choose(choice)
	if err != nil {
		return err
	}
	keys := map[int]int64{}
	_, p, end := w.begin("checked")
	err = b.Check(p, func(e *rdb.Entry) error { keys[e.DB]++; return nil })
	end()
	if err != nil {
		return err
	}
	m := b.Manifest
	w.noteOmissions(m, chosen)
	for _, db := range chosen.Sources() {
		if !slices.Contains(m.CacheDatabases, db) {
			w.notice(fmt.Sprintf("database %d has %d unexpired keys in this backup", db, keys[db]))
		}
	}
	if w.json {
		return printJSON(w.out, m)
	}
	fmt.Fprintf(w.out, "%s is intact: %d keys from %s, %s in %d files with valid checksums\n", path, m.Keys, partitionsOf(m), size(m.Bytes), len(m.Files))
	fmt.Fprintf(w.out, "taken %s, %s ago, by cached %s\n", m.Began.Local().Format(time.DateTime), time.Since(m.Began).Round(time.Second), m.Release)
	return nil
}
