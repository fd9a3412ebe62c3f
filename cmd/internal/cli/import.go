package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/cmd/internal/node"
	"github.com/cachedserver/cached/cmd/internal/progress"
	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/rdb"

	"github.com/spf13/cobra"
)

func newImportCommand() *cobra.Command {
	var o importOptions
	var databases databaseFlags
	cmd := &cobra.Command{
		Use:   "import-rdb FILE|DIR",
		Short: "Import an RDB file or append-only log into a running server",
		Long: `Import an RDB file into a running node or Redis server. The file can come from Redis 2.8 to
8.12, or from Valkey up to 9.2. Keys are written with RESTORE or SET.
If FILE is "-", read standard input.

You can also import an append-only directory from this server or Redis, or a Redis file whose
name ends in ".aof". This command first replays the log in its own memory, so the whole dataset
must fit there. The source files are not changed.

With --db, or with a database in the URL, only the chosen databases are imported, and the server's
function libraries are never replaced.

If the cluster mirrors keys that are in the file, the command asks for confirmation, because
the imported keys also reach the other region.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if o.chosen, err = databases.resolve(endpoint{}, o.endpoint); err != nil {
				return err
			}
			outliveReader()
			o.out = cmd.ErrOrStderr()
			return o.run(args[0], streamsOf(cmd))
		},
	}
	cmd.Flags().BoolVar(&o.replace, "replace", false, "overwrite existing keys instead of skipping them")
	databases.addFlags(cmd.Flags(), "import", true)
	o.source.addFlags(cmd.Flags())
	o.guard.addFlags(cmd.Flags())
	o.output = addOutput(cmd.Flags(), "text", "json")
	o.addFlags(cmd.Flags())
	return cmd
}

// importOptions are one import.
type importOptions struct {
	target
	source  importSource
	guard   mirrorGuard
	chosen  load.Databases
	replace bool
	output  *choice
	out     io.Writer
}

func (o *importOptions) run(file string, std streams) error {
	in, size, err := o.source.open(file, std.in, o.out)
	if err != nil {
		return err
	}
	defer in.Close()
	rd, err := rdb.NewReader(in, rdb.Limits{})
	if err != nil {
		return fmt.Errorf("cannot import %s: %w", file, err)
	}
	t := load.NewTarget(o.dialAny, o.addr)
	defer t.Close()
	if err := t.Connect(); err != nil {
		return err
	}
	server, _ := t.Identify() // a user who may not ask that may import: a Redis Cluster is noticed later
	note := (&watched{streams: std}).notice
	copied := &retention.Copy{Target: retention.Read(t.Ask), Warn: func(text string) { note("the target " + text) }}
	if text := retention.DiskWarning(copied.Source, copied.Target, o.chosen.Targets()); text != "" {
		copied.Warn(text)
	}
	if err := o.confirmMirrored(t, file, std); err != nil {
		return err
	}
	users, err := load.ReadUsers(t.Ask)
	if err != nil {
		return err
	}
	bar := progressBar{out: o.out, shown: node.IsTerminal(o.out), total: size}
	began := time.Now()
	evicted := t.WatchEvictions(server)
	var stored atomic.Int64
	l := load.New(context.Background(), t, load.Options{Server: server, Databases: o.chosen, Replace: o.replace, Stored: &stored})
	found := map[int]bool{}
	err = l.File(rd, load.FileOptions{
		Library: func(code string) error { return o.importLibrary(t, l, users, code, note) },
		Admit:   func(db int) error { return o.admit(users, db) },
		Seen: func(key retention.Key, sent bool) {
			if found[key.From] = true; sent {
				copied.See(key)
			}
			bar.show(rd.Offset(), stored.Load())
		},
	})
	c, closeErr := l.Close()
	err = cmp.Or(err, closeErr)
	bar.clear()
	if errors.Is(err, io.ErrUnexpectedEOF) && isTruncated(rd) {
		err = fmt.Errorf("%s is truncated (%w). Import an intact copy", file, err)
	}
	switch chosen, others := o.chosen.Split(slices.Sorted(maps.Keys(found))); {
	case err != nil || len(others) == 0:
	case len(chosen) == 0:
		err = fmt.Errorf("%s has no keys in %s, but in %s. To import a database under another number, use --db SOURCE:TARGET",
			file, retention.NameDatabases(o.chosen.Sources()), retention.NameDatabases(others))
	default:
		note("the keys in " + retention.NameDatabases(others) + " were not imported")
	}
	if err == nil && copied.Evictable() {
		if n := evicted(); n > 0 {
			fmt.Fprintf(std.err, "note: %d keys were evicted during the import. Some imported keys may be missing: raise maxmemory and import again\n", n)
		}
	}
	left := rd.LeftOut()
	return errtext.Join(err, o.output.print(std.out, imported{c.Keys, c.There, c.Expired, c.Libraries, int64(left.Keys), left.String(), rd.Modules(), time.Since(began).Seconds(), o.addr}))
}

// admit keeps keys out of an application's database, unless the user has chosen it. A file does not say who owned them.
func (o *importOptions) admit(users []load.User, db int) error {
	if owner := load.Owner(users, db); owner != "" && o.chosen == nil {
		return fmt.Errorf("the file has keys in database %d, which belongs to the application %s on the server. "+
			"Choose the databases with --db, as in --db %[1]d or --db %[1]d:TARGET", db, owner)
	}
	return nil
}

// importLibrary loads a function library. An import of chosen databases gives the library to the
// application that owns them, and replaces none.
func (o *importOptions) importLibrary(t *load.Target, l *load.Loader, users []load.User, code string, note func(string)) error {
	if o.chosen == nil {
		return l.Library(code)
	}
	libraries, err := load.ReadLibraries(t.Ask)
	if err != nil {
		return err
	}

	// A file does not say which application owned a database. Its libraries may have no namespace, or the target's.
	codes := o.chosen.Namespaces(nil, users).Libraries(code)
	if codes == nil {
		codes = load.Same(o.chosen.Targets()).Namespaces(users, users).Libraries(code)
	}
	if codes == nil {
		note("did not import function library " + load.LibraryName(code) + ", which belongs to another application")
	}
	for _, code := range codes {
		switch old, exists := libraries[load.LibraryName(code)]; {
		case !exists:
			err = cmp.Or(err, l.Library(code))
		case old != code:
			note("did not import function library " + load.LibraryName(code) + ": the server has a different definition")
		}
	}
	return err
}

// confirmMirrored asks before keys are imported that the target mirrors. It reads the file an extra time to find them.
func (o *importOptions) confirmMirrored(t *load.Target, file string, std streams) error {
	if err := o.guard.load(t.Ask); err != nil {
		return err
	}

	info, err := os.Stat(file)
	isPipe := file == "-" || err != nil || !info.Mode().IsRegular() && !info.IsDir()
	if isPipe || len(o.guard.mirrors) == 0 { // a pipe can be read only once
		o.guard.assumeAll()
		return o.guard.confirm(std, "import", file == "-" || file == "/dev/stdin")
	}

	in, _, err := o.source.open(file, nil, io.Discard)
	if err != nil {
		return err
	}
	defer in.Close()

	// The import stops at the same error as this loop, and reports it.
	rd, err := rdb.NewReader(in, rdb.Limits{})
	for now := time.Now().UnixMilli(); err == nil; {
		var e *rdb.Entry
		e, err = rd.Next()
		if err != nil || e.Function != nil {
			continue
		}
		if o.chosen.Has(e.DB) && (e.ExpireAt == 0 || e.ExpireAt > now) {
			o.guard.see(e.Key)
		}
		err = rd.Skip()
	}
	return o.guard.confirm(std, "import", false)
}

// isTruncated reports whether the input ended early, as opposed to the connection to the server.
func isTruncated(rd *rdb.Reader) bool {
	_, err := rd.Next() // it repeats an earlier read error
	return errors.Is(err, io.ErrUnexpectedEOF)
}

// imported is what came of an import.
type imported struct {
	Keys      int64    `json:"keys"`
	There     int64    `json:"left"` // they were there, and were left alone
	Expired   int64    `json:"expired"`
	Libraries int64    `json:"libraries"`
	LeftOut   int64    `json:"left_out"` // of types that cached does not have
	LeftTypes string   `json:"left_out_types"`
	Modules   []string `json:"passed_over_modules"`
	Seconds   float64  `json:"seconds"`
	Server    string   `json:"server"`
}

func (c imported) writeTable(out io.Writer, _ style) error {
	took := time.Duration(c.Seconds * float64(time.Second))
	fmt.Fprintf(out, "%d keys imported into %s in %s (%.0f per second)\n", c.Keys, c.Server, took.Round(time.Millisecond), float64(c.Keys)/max(c.Seconds, 1e-3))
	if c.There > 0 {
		fmt.Fprintf(out, "%d existing keys were skipped (use --replace to overwrite them)\n", c.There)
	}
	if c.Expired > 0 {
		fmt.Fprintf(out, "%d keys had expired\n", c.Expired)
	}
	if c.Libraries > 0 {
		fmt.Fprintf(out, "%d function libraries loaded\n", c.Libraries)
	}
	if c.LeftOut > 0 {
		fmt.Fprintf(out, "%d keys were skipped because cached does not support their types: %s\n", c.LeftOut, c.LeftTypes)
	}
	if len(c.Modules) > 0 {
		fmt.Fprintf(out, "skipped auxiliary data of these modules: %s\n", strings.Join(c.Modules, ", "))
	}
	return nil
}

// progressBar is a line on a terminal.
type progressBar struct {
	out   io.Writer
	shown bool
	total int64
	last  time.Time
}

const barCells = 40

func (b *progressBar) show(done, keys int64) {
	if !b.shown || time.Since(b.last) < 100*time.Millisecond {
		return
	}
	b.last = time.Now()
	if b.total == 0 {
		fmt.Fprintf(b.out, "\r%d MiB, %d keys", done>>20, keys)
		return
	}
	fmt.Fprintf(b.out, "\r%s %3d%% %d keys", progress.Bar(float64(done)/float64(b.total), barCells), 100*done/b.total, keys)
}

// clear wipes the line.
func (b *progressBar) clear() {
	if b.shown {
		fmt.Fprint(b.out, "\r\033[K")
	}
}
