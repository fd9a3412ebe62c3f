package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"

	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// runWorker does what no visitor should wait for: it makes the pictures that pages show.
func runWorker(ctx context.Context, args []string, out io.Writer) error {
	f := flags("worker", out)
	listen := f.String("listen", "127.0.0.1:0", "listen `address` for health checks and metrics; port 0 picks a free port")
	faults := f.Bool("faults", false, "enable /internal/fault for drills")
	b := backendFlags(f, "worker")
	if err := f.Parse(args); err != nil {
		return err
	}
	if *b.cache == "" {
		return errors.New("the worker needs a cache for its job queue; set --cache to the cache's address")
	}
	log, endLog := logger(out, *b.name)
	defer endLog()
	stack.Leash(true)
	if err := b.open(ctx, log); err != nil {
		return err
	}
	defer b.close()

	m := b.metrics()
	b.shop.JobDone = m.Job

	// The jobs. When they cannot be worked on any more, the process ends.
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var wg sync.WaitGroup
	var failed error
	wg.Go(func() { defer stop(); failed = b.shop.Work(ctx) })

	mux := http.NewServeMux()
	mux.Handle("GET /metrics", m)
	mux.HandleFunc("GET /internal/health", func(http.ResponseWriter, *http.Request) {})
	if *faults {
		mux.HandleFunc("POST /internal/fault", func(http.ResponseWriter, *http.Request) { b.shop.CrashAfterCommit() })
	}
	err := serveHTTP(ctx, *listen, mux, func() {})
	stop()
	wg.Wait()
	if failed != nil {
		return failed
	}
	return err
}
