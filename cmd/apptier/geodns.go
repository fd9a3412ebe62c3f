package main

import (
	"context"
	"errors"
	"io"

	"github.com/cachedserver/cached/cmd/apptier/internal/geodns"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// runGeoDNS runs gdnsd, which cannot notice by itself that the site has stopped.
func runGeoDNS(ctx context.Context, args []string, out io.Writer) error {
	f := flags("geodns", out)
	dir := f.String("dir", "", "configuration `directory` of gdnsd, such as deploy/gdnsd")
	if err := f.Parse(args); err != nil {
		return err
	}
	if *dir == "" {
		return errors.New("missing configuration directory; set --dir")
	}

	stack.Leash(true)
	return geodns.Run(ctx, *dir, out)
}
