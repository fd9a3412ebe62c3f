package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"

	"github.com/cachedserver/cached/cmd/apptier/internal/drill"
	"github.com/cachedserver/cached/cmd/apptier/internal/geodns"
)

// runDrill runs one drill, or all one after the other.
func runDrill(ctx context.Context, args []string, out io.Writer) error {
	f := flags("drill", out)
	list := f.Bool("list", false, "list the drills")
	all := f.Bool("all", false, "run all drills")
	o := drill.Options{Out: out}
	f.StringVar(&o.Cache, "cache", "", "`URL` of a cache to use instead of the embedded cluster")
	f.StringVar(&o.DB, "db", "", "`URL` of an empty PostgreSQL database to use instead of SQLite. Pass \"postgres\" to start a primary and a replica")
	f.StringVar(&o.Dir, "dir", "", "keep the database and logs in a new subdirectory of this `directory`")
	f.BoolVar(&o.Open, "open", false, "disable authentication and encryption in the embedded cluster")
	f.BoolVar(&o.Short, "short", false, "run with a tenth of the load")
	names, err := parse(f, args)
	if err != nil {
		return err
	}
	switch {
	case *list:
		for _, d := range drill.All() {
			fmt.Fprintf(out, "  %-16s %s\n", d.Name, d.Does)
		}
		return nil
	case *all:
		return runAll(ctx, o)
	case len(names) == 0:
		return errors.New("missing drill name; run apptier drill --list")
	}
	var drills []drill.Drill
	for _, name := range names {
		d, ok := drill.Find(name)
		if !ok {
			return fmt.Errorf("unknown drill %q; run apptier drill --list", name)
		}
		drills = append(drills, d)
	}
	for _, d := range drills {
		if err := d.Run(ctx, o); err != nil {
			return err
		}
	}
	return nil
}

// parse reads flags before, between and behind the names of drills.
func parse(f *flag.FlagSet, args []string) (names []string, err error) {
	for {
		if err := f.Parse(args); err != nil || f.NArg() == 0 {
			return names, err
		}
		names, args = append(names, f.Arg(0)), f.Args()[1:]
	}
}

// runAll runs what the cache at hand allows, and tells all that failed.
func runAll(ctx context.Context, o drill.Options) (err error) {
	for _, d := range drill.All() {
		e := d.Run(ctx, o)
		if errors.Is(e, drill.ErrNeedsNodes) || errors.Is(e, geodns.ErrMissing) {
			fmt.Fprintln(o.Out, "  skipped:", e)
			continue
		}
		err = errors.Join(err, e)
	}
	return err
}
