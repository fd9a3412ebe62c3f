package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/geodns"
	"github.com/cachedserver/cached/cmd/apptier/internal/ops"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// up starts all, serves the operations page, and closes all when ctx ends.
func up(ctx context.Context, args []string, out io.Writer) error {
	f := flags("up", out)
	o := stack.Options{}
	f.StringVar(&o.Dir, "dir", "", "`directory` for the database and logs (default: a temporary directory)")
	f.IntVar(&o.Stage, "stage", 0, "initial deployment stage, as numbered on the /ops page (default 1, or 3 with --cache)")
	regions := f.Int("regions", 1, "number of regions; 2 implies a --stage of at least 6")
	f.StringVar(&o.Cache, "cache", "", "`URL` of a cache to use instead of the embedded cluster, redis://host:port")
	f.BoolVar(&o.Open, "open", false, "disable authentication and encryption in the embedded cluster")
	f.StringVar(&o.DB, "db", "", "PostgreSQL `URL` (postgres://user@host:port/name) to use instead of SQLite. "+
		"Pass \"postgres\" to start a primary and a replica. PGPASSWORD can supply the password")
	f.IntVar(&o.Port, "port", 7400, "HTTP port of the site. Backend processes use the next higher ports. If a port is in use, a free port is chosen")
	f.IntVar(&o.Photos, "photos", 240, "number of photos in a new database")
	f.StringVar(&o.MaxMemory, "maxmemory", "64mb", "memory limit of each embedded cache node")
	f.DurationVar(&o.DBDelay, "database-delay", 3*time.Millisecond, "simulated network latency added to each SQL statement")
	f.BoolVar(&o.GeoDNS, "geodns", false, "start gdnsd, and let the simulated visitors find their nearest region through it")
	cacheDB, workers := cacheDBFlag(f), workerFlags(f, stack.DefaultWorkers())
	if err := f.Parse(args); err != nil {
		return err
	}
	if err := workers.Validate(); err != nil {
		return err
	}
	if *cacheDB < 0 {
		return fmt.Errorf("invalid --cache-db %d; use the number of a database", *cacheDB)
	}
	o.CacheDB, o.Workers = *cacheDB, *workers

	switch {
	case *regions != 1 && *regions != 2:
		return fmt.Errorf("invalid --regions %d; use 1 or 2", *regions)
	case *regions == 2 && o.Cache != "":
		return stack.ErrSharedCache
	case *regions == 2:
		o.Stage = max(o.Stage, stack.StageRegions)
	case o.Stage == 0 && o.Cache != "":
		o.Stage = 3
	case o.Stage == 0:
		o.Stage = 1
	}
	began := time.Now()
	start, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	s, err := stack.Up(start, o)
	if err != nil {
		return err
	}
	defer s.Close()
	log, end := logger(io.MultiWriter(s.LogWriter(), os.Stderr), "ops")
	defer end()
	page := ops.New(s, log)
	announce(out, s, time.Since(began))
	err = page.Run(ctx)
	fmt.Fprintln(out, "\nStopping Darkroom")
	return err
}

func announce(out io.Writer, s *stack.Stack, took time.Duration) {
	fmt.Fprintf(out, "Darkroom started in %s\n\n", took.Round(100*time.Millisecond))
	fmt.Fprintf(out, "  site        %s\n", s.URL())
	fmt.Fprintf(out, "  operations  %s/ops\n", s.URL())
	if dns := s.DNS(); dns != nil {
		host, port, _ := net.SplitHostPort(dns.Addr)
		fmt.Fprintf(out, "  %-11s dig @%s -p %s +short +subnet=%s %s\n", dns.Name, host, port, geodns.Network(2), geodns.Name)
	}
	for _, p := range slices.Concat(s.Fronts(), s.Webs(), s.Edges()) {
		fmt.Fprintf(out, "  %-11s http://%s\n", p.Name, p.Addr)
	}
	for _, p := range s.Nodes() {
		fmt.Fprintf(out, "  %-11s %s%s\n", p.Name, s.Scheme(), p.Addr)
	}
	if len(s.Nodes()) == 0 && s.Cache(1) != "" {
		fmt.Fprintf(out, "  %-11s %s\n", "cache", s.Cache(1))
	}
	if shell := s.Shell(); shell != "" {
		fmt.Fprintf(out, "  %-11s %s\n", "connect", shell)
	}
	fmt.Fprintf(out, "  %-11s %s\n\n  Sign in as ingrid with password %s. Press Ctrl-C to stop.\n", "files", s.Dir, stack.Password)
}
