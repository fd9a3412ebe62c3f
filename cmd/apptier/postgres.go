package main

import (
	"context"
	"errors"
	"io"
	"path/filepath"

	"github.com/cachedserver/cached/cmd/apptier/internal/postgres"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// runPostgres is one server of a PostgreSQL of one's own.
func runPostgres(ctx context.Context, args []string, out io.Writer) error {
	f := flags("postgres", out)
	dir := f.String("dir", "", "PostgreSQL data `directory`. To run a primary with replicas, put their data directories in the same parent directory")
	if err := f.Parse(args); err != nil {
		return err
	}
	if *dir == "" {
		return errors.New("missing PostgreSQL data directory; set --dir")
	}
	stack.Leash(true)
	abs, err := filepath.Abs(*dir)
	if err != nil {
		return err
	}
	name := filepath.Base(abs)
	log, endLog := logger(out, name)
	defer endLog()
	s := postgres.Server{Group: postgres.Group{Dir: filepath.Dir(abs)}, Name: name, Log: log, Out: out}
	return s.Run(ctx)
}
