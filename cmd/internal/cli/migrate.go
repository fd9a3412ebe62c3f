package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cachedserver/cached/cmd/internal/migrate"
	"github.com/cachedserver/cached/cmd/internal/node"
	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/protocol"
)

func newMigrateCommand() *cobra.Command {
	var o migrate.Options
	var guard mirrorGuard
	var databases databaseFlags
	from, to := migrationSide{target: target{side: "from"}}, migrationSide{target: target{side: "to"}}
	cmd := &cobra.Command{
		Use:   "migrate --from URL --to URL",
		Short: "Move a running dataset to another server or cluster",
		Long: `Copy all keys and functions from the source to the target, and then replicate new writes.
The source can be a server or cluster that runs Redis 7.0 or later, Valkey or cached. The
target can be any of these except a Redis Cluster.

When the target has caught up, type "compare" to compare the data, or "cutover" to finish. A
cutover compares the data, pauses the source's writers until the target has all writes, and
makes the source refuse writes. No application may use the copy before the cutover.
If the target mirrors keys to another region, the command asks for confirmation first.

A URL has the form redis://[[user]:password@]host[:port][/database], or rediss://... for TLS.

With --db, or with a database in a URL, only the chosen databases are copied, checked and flushed.
Other applications can keep using the rest of the target. If only --to has a database, it receives
database 0 of the source.`,
		Example: `  cached migrate --from redis://old-host:6379 --to redis://new-host:6379
  cached migrate --from rediss://old-host:6380 --from-password-file old.txt --to new-host --cutover
  cached migrate --from old-host --profile prod --db 0:2`,
		Args: cobra.NoArgs,
	}
	f := cmd.Flags()
	addMigrationSideFlags(f, &from, &to)
	guard.addFlags(f)
	databases.addFlags(f, "migrate", true)
	f.BoolVar(&o.AutoCutover, "cutover", false, "cut over as soon as the target has caught up")
	f.DurationVar(&o.MaxPause, "max-pause", 900*time.Millisecond, "abort a cutover that would pause the source's writers for longer than this `duration`")
	f.BoolVar(&o.WritersStopped, "writers-stopped", false, "for a shared source or one without CONFIG: you stop the writers before the cutover, which verifies that instead of blocking writes")
	f.StringSliceVar(&o.IgnoredServers, "ignore-server", nil, "cut over without checking or changing the replica or former replica at this `host:port` (repeatable)")
	f.BoolVar(&o.FlushTarget, "flush-target", false, "delete the keys of the target's chosen databases, or else all of its keys and functions, instead of requiring them to be empty")
	f.BoolVar(&o.SkipSizeCheck, "skip-size-check", false, "start even if the source's data seems larger than the target's maxmemory")
	f.BoolVar(&o.SkipUnsupported, "skip-unsupported", false, "if a key cannot be migrated, report it and continue instead of stopping")
	f.BoolVar(&o.Scan, "scan", false, "copy once with SCAN and DUMP, for a source that refuses PSYNC")
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if o.Scan && o.AutoCutover {
			return usageError("--scan makes a one-time copy, which has no cutover: remove --cutover")
		}
		if o.Scan && o.WritersStopped {
			return usageError("--scan makes a one-time copy, which cannot detect writes: remove --writers-stopped")
		}
		if o.MaxPause < time.Millisecond {
			return usageError("--max-pause must be at least 1ms")
		}
		if o.From, err = from.resolve(); err != nil {
			return err
		}
		if to.url == "" && !f.Changed("profile") { // with --to, the variable may describe another cluster
			to.profile = os.Getenv("CACHED_PROFILE")
		}
		if o.To, err = to.resolve(); err != nil {
			return err
		}
		source := from.endpoint
		source.hasDatabase = source.hasDatabase || to.endpoint.hasDatabase && !f.Changed("db") // as for a client, the default is 0
		if o.Databases, err = databases.resolve(source, to.endpoint); err != nil {
			return err
		}
		from.root = cmd.Root()
		return runMigration(o, &guard, streamsOf(cmd))
	}
	return cmd
}

// migrationSide holds the connection flags of the source or the target.
type migrationSide struct {
	target
	url string
}

func addMigrationSideFlags(f *pflag.FlagSet, from, to *migrationSide) {
	f.StringVar(&from.url, "from", "", "`URL` or host:port of the source (any node of a cluster)")
	f.StringVar(&from.profile, "from-profile", "", "`path` of the connection profile of the source")
	f.StringVar(&from.passwordFile, "from-password-file", "", "`file` containing the password for the source")
	f.StringVar(&from.authority, "from-cacert", "", "CA certificate `file` for verifying the source (default: the system CAs)")
	f.StringVar(&from.cert, "from-cert", "", "client certificate `file`, if the source requires one")
	f.StringVar(&from.key, "from-key", "", "private key `file` for --from-cert")
	f.BoolVar(&from.insecure, "from-insecure", false, "skip verification of the source's certificate")
	f.StringVar(&to.url, "to", "", "`URL` or host:port of the target (any node of a cluster)")
	f.StringVar(&to.profile, "profile", "", "`path` of the connection profile of the target, or of its directory from cached init (default without --to: CACHED_PROFILE)")
	f.StringVar(&to.passwordFile, "to-password-file", "", "`file` containing the password for the target")
	f.StringVar(&to.authority, "to-cacert", "", "CA certificate `file` for verifying the target (default: the system CAs)")
	f.StringVar(&to.cert, "to-cert", "", "client certificate `file`, if the target requires one")
	f.StringVar(&to.key, "to-key", "", "private key `file` for --to-cert")
	f.BoolVar(&to.insecure, "to-insecure", false, "skip verification of the target's certificate")
}

func (s *migrationSide) resolve() (migrate.Endpoint, error) {
	if s.url == "" && s.profile == "" {
		return migrate.Endpoint{}, usageError("--" + s.side + " is required")
	}
	e, err := parseEndpoint(s.url)
	if err != nil {
		return migrate.Endpoint{}, usageError(fmt.Sprintf("invalid --%s: %v", s.side, err))
	}
	s.setEndpoint(e)
	s.ignoreEnvironment = true // one side's password must not be sent to the other
	if err := s.applyProfile(false); err != nil {
		return migrate.Endpoint{}, err
	}
	return migrate.Endpoint{Addr: s.addr, Dial: s.dialSide, CachedOptions: s.loginOptions(), RedisCLIOptions: s.redisCLIOptions()}, nil
}

// dialSide is dialAny with errors that wrap only an error reply, and no network error.
func (s *migrationSide) dialSide(addr string) (net.Conn, error) {
	conn, err := s.dialAny(addr)
	if err == nil {
		return conn, nil
	}
	if reply := errcode.Reply(err); reply != "" {
		return nil, errtext.Reword(protocol.Error(reply), "%v", err)
	}
	return nil, errors.New(err.Error())
}

func runMigration(o migrate.Options, guard *mirrorGuard, std streams) error {
	outliveReader()
	changing := new(sync.Mutex)
	o.Changing = changing
	ctx, stop := cancelOnSignal(changing)
	defer stop()
	screen := &migrationScreen{streams: std, terminal: node.IsTerminal(std.err)}
	o.Print = screen.print
	o.Progress = screen.progress

	requests := make(chan migrate.Request)
	interactive := !o.Scan && !o.AutoCutover
	if interactive {
		o.Requests = requests
	}

	std.in = bufio.NewReader(std.in) // shared, so that the confirmation does not swallow a request
	o.Confirm = func(ask retention.Ask) error {
		if err := guard.load(ask); err != nil {
			return err
		}
		guard.assumeAll() // the source's clients can write any key

		answer := make(chan error, 1)
		go func() { // a read of standard input cannot be interrupted
			err := guard.confirm(std, "migrate", false)
			answer <- err
			if err == nil && interactive {
				readRequests(ctx, std.in, requests, screen)
			}
		}()
		select {
		case err := <-answer:
			return err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return migrate.Run(ctx, o)
}

// cancelOnSignal returns a context that the first terminating signal cancels. A later signal ends
// the process immediately, unless changing is locked.
func cancelOnSignal(changing *sync.Mutex) (ctx context.Context, stop func()) {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGQUIT, syscall.SIGABRT)
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		signal.Notify(signals, syscall.SIGHUP)
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	go func() {
		if first, ok := <-signals; ok {
			cancel(fmt.Errorf("%v signal received", first))
		}
		for range signals {
			if changing.TryLock() {
				os.Exit(1)
			}
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		close(signals)
		cancel(nil)
	}
}

func readRequests(ctx context.Context, in io.Reader, requests chan<- migrate.Request, screen *migrationScreen) {
	for lines := bufio.NewScanner(in); lines.Scan(); {
		request := migrate.Request(strings.TrimSpace(lines.Text()))
		switch _, ignores := request.Ignored(); {
		case request == "":
		case request == migrate.Compare, request == migrate.Cutover, ignores:
			select {
			case requests <- request:
			case <-ctx.Done():
				return
			}
		default:
			screen.print(fmt.Sprintf("Unknown command %q. Type %q or %q, or press Ctrl-C to stop.", request, migrate.Compare, migrate.Cutover))
		}
	}
}

// migrationScreen prints events to standard output and progress to standard error.
type migrationScreen struct {
	streams
	terminal bool

	mu    sync.Mutex // guards the outputs and shown
	shown time.Time  // when the last progress line was written; zero after an event
}

func (s *migrationScreen) print(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Fprintln(s.out, line)
	s.shown = time.Time{}
}

// progress keeps the status on the line above the cursor, so that it does not erase typed input.
// Without a terminal, it writes a line every five seconds.
func (s *migrationScreen) progress(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.terminal && !s.shown.IsZero():
		fmt.Fprintf(s.err, "\0337\033[A\r\033[K%.79s\0338", line)
	case s.terminal || time.Since(s.shown) >= 5*time.Second:
		s.shown = time.Now()
		fmt.Fprintln(s.err, line)
	}
}
