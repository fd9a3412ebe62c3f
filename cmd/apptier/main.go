// Command apptier is Darkroom, a photo marketplace: what an application around
// cached looks like, and what it bears.
//
//	apptier up [--flag value ...]            starts all of it on this machine, until ^C
//	apptier drill NAME | --list | --all      makes something happen, and holds the bounds
//
// It is several processes, all of them this program: the roles web, worker, edge,
// front and cached are started by up and drill, and can be started by hand as well.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/request"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
	"github.com/cachedserver/cached/cmd/internal/logqueue"
	"github.com/cachedserver/cached/cmd/internal/node"
)

// role is one thing that this program can be.
type role struct {
	name, does string
	run        func(ctx context.Context, args []string, out io.Writer) error
}

func roles() []role {
	return []role{
		{"up", "Run Darkroom on this machine until Ctrl-C", up},
		{"drill", "Run a load or failure scenario and check the results (see --list)", runDrill},
		{"web", "Run a web server", runWeb},
		{"worker", "Run a background image worker", runWorker},
		{"edge", "Run a CDN edge for images and static files", runEdge},
		{"front", "Run the load balancer", runFront},
		{"geodns", "Run gdnsd, which routes visitors to regions", runGeoDNS},
		{"postgres", "Run a PostgreSQL primary or replica", runPostgres},
	}
}

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

func run(args []string, out, errs io.Writer) (exit int) {
	if len(args) > 0 && args[0] == "cached" {
		stack.Leash(false)
		return node.Serve(args[1:], node.Streams{In: os.Stdin, Out: out, Err: errs})
	}
	signal.Ignore(syscall.SIGPIPE) // it serves on though the reader of its log ends
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	for _, r := range roles() {
		if len(args) > 0 && args[0] == r.name {
			err := r.run(ctx, args[1:], out)
			if err != nil && err != flag.ErrHelp {
				fmt.Fprintln(errs, "apptier:", err)
				return 1
			}
			return 0
		}
	}
	usage(errs)
	return 2
}

func usage(out io.Writer) {
	fmt.Fprintln(out, "apptier runs Darkroom, a photo marketplace on cached.")
	for _, r := range roles() {
		fmt.Fprintf(out, "  apptier %-8s %s\n", r.name, r.does)
	}
	fmt.Fprintln(out, "  apptier cached   Run a cache node (accepts cached's flags)")
}

// flags makes a role's flag set.
func flags(name string, out io.Writer) *flag.FlagSet {
	f := flag.NewFlagSet("apptier "+name, flag.ContinueOnError)
	f.SetOutput(out)
	return f
}

// logger has nobody wait for the log's reader; end writes the last lines.
func logger(out io.Writer, name string) (log *slog.Logger, end func()) {
	q := logqueue.New(out, nil)
	return slog.New(request.Logged(q.Handler(slog.NewJSONHandler(q, nil)))).With("name", name), func() { q.Close(time.Second) }
}
