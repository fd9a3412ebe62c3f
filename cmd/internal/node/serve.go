// Package node is one cached process: what cmd/cached serves with, and what other
// commands run when they bring nodes of their own. Serve makes the parts in order
// (settings, log, server, cluster, http port), waits for a signal or a client's
// SHUTDOWN, and closes them in reverse.
package node

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/server/config"
)

// Streams are a process's standard input and outputs.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
}

// Serve runs a node, told what to do as on cached's command line, until a signal
// or a client ends it. It is for the process's main goroutine, once.
func Serve(args []string, std Streams) (exit int) {
	surviveReaders(std)
	if err := run(args, std); err != nil {
		say(std.Err, "cached:", err)
		return 1
	}
	return 0
}

// run makes the parts in order, waits, and closes them in reverse.
func run(args []string, std Streams) (err error) {
	began := time.Now()

	// What to do: flags over environment over file over defaults.
	cfg := config.New()
	if err := cfg.Load(args, os.Environ(), std.In); err != nil {
		return err
	}
	unwritable, warnings := cfg.Unwritable()
	if len(unwritable) > 0 {
		return unwritable
	}

	// Where to tell about it.
	logger, closeLog, err := newLogger(cfg, std)
	if err != nil {
		return err
	}
	defer closeLog()
	parts := closers{logger: logger, stacks: std.Err, progress: noProgress, drainProgress: noProgress}
	defer func() { err = errtext.Join(err, parts.close()) }()
	slog.SetDefault(logger)
	for _, w := range append(cfg.Warnings(), warnings...) {
		logger.Warn(w)
	}

	// Who ends it, or has it read its files again. From here on signals do not kill: the
	// first is listened to.
	signals, reloads := make(chan os.Signal, 2), make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	defer signal.Stop(signals)
	signal.Notify(reloads, syscall.SIGHUP)

	// The node, and its ports.
	if err := limitClients(cfg, logger); err != nil {
		return err
	}
	trimRequests := make(chan struct{}, 1)
	srv, err := server.New(cfg, server.Options{Logger: logger, ReleaseBinaryPages: func() {
		select {
		case trimRequests <- struct{}{}:
		default: // one is pending
		}
	}})
	if err != nil {
		return err
	}
	boss, ready, resynced := newSupervisor(cfg, logger), make(chan struct{}), make(chan struct{})
	parts.progress, parts.supervisor = srv.SaveProgress, boss
	parts.add("stop systemd notifications", boss.attend(srv, resynced))
	// Trimming covers the loading and the final save, which both run with full memory.
	parts.add("stop memory trimming", keepTrim(logger, ready, trimRequests))
	parts.add("close the server", srv.Close)
	if err := srv.Listen(); err != nil {
		return err
	}

	// The cluster that it is one of, if any.
	if err := srv.OpenCluster(); err != nil {
		return err
	}

	// What it held before, if it keeps that. Clients read LOADING meanwhile.
	if err := recovered(srv, signals); err != nil {
		return err
	}

	// Its figures and profiles, which it can do without.
	httpPort, err := openHTTP(cfg, srv, logger)
	if err != nil {
		return err
	}
	parts.add("close the HTTP port", httpPort.Close)

	// As many processors as the cluster's work needs.
	if srv.Node() != nil {
		parts.add("stop CPU scaling", keepProcessors(srv.SetProcessors))
	}

	// First of all when it ends: no new clients, and others lead, while the http
	// port still tells so.
	parts.add("drain", func(ctx context.Context) error {
		if node := srv.Node(); node != nil && parts.patience > 0 {
			node.SetDrainTimeout(parts.patience)
			ctx = context.WithoutCancel(ctx) // the node stays while a resync advances
		}
		return srv.Leave(ctx)
	})
	if node := srv.Node(); node != nil {
		parts.drainProgress = node.DrainProgress
	}

	// Its process id, for those who look for it in a file.
	writePID(cfg.String("pidfile"), &parts, logger)

	parts.add("finish the configuration reload", reloadAt(reloads, srv, boss, resynced))
	announce(cfg, srv, httpPort.Addr(), logger, time.Since(began))
	close(ready)
	running, stop := context.WithCancel(context.Background())
	go boss.awaitResync(running, srv, resynced)
	parts.patience = wait(cfg, srv, signals, logger)
	stop()
	boss.tell(stopping(parts.patience))
	return nil
}

// recovered has the node read its snapshot, unless a signal comes first. A signal
// that comes when there is nothing to read, or no more, ends the node in order: it
// is left for who waits for one.
func recovered(srv *server.Server, signals chan os.Signal) error {
	done := make(chan error, 1)
	go func() { done <- srv.Recover() }()
	select {
	case err := <-done:
		return err
	case sig := <-signals:
		if !srv.Loading() {
			signals <- sig
			return <-done
		}
		return fmt.Errorf("startup was stopped by a signal (%s) while the node was loading its data from disk", sig)
	}
}

// wait returns when the node is to end, and how long clients may take to get
// their last replies. Another signal then ends the process at once.
func wait(cfg *config.Config, srv *server.Server, signals chan os.Signal, logger *slog.Logger) time.Duration {
	select {
	case sig := <-signals:
		logger.Info("shutting down after replying to in-flight requests; send the signal again to exit immediately", "signal", sig.String())
	case <-srv.Done():
	}
	go func() {
		sig := again(signals, oneSignal)
		logger.Warn("exiting immediately", "signal", sig.String())
		os.Exit(1)
	}()
	if srv.Hurried() {
		return 0
	}
	return time.Duration(cfg.Int("drain-timeout")) * time.Second
}

// oneSignal is how far apart two signals are that were meant to be two: timeout(1) and
// some shells send one to the process and then to its group.
const oneSignal = 500 * time.Millisecond

// again waits for a signal that comes later than the echo of the one before.
func again(signals <-chan os.Signal, echo time.Duration) os.Signal {
	for over := time.Now().Add(echo); ; {
		if sig := <-signals; time.Now().After(over) {
			return sig
		}
	}
}

// writePID tells the process id in a file. Without it the node is as good, so
// that it cannot be written is only said, as by Redis.
func writePID(path string, parts *closers, logger *slog.Logger) {
	if path == "" {
		return
	}
	if err := os.WriteFile(path, fmt.Appendln(nil, os.Getpid()), 0o644); err != nil {
		logger.Warn("cannot write the pidfile; continuing without it", "err", err)
		return
	}
	parts.add("remove the pidfile", func(context.Context) error { return os.Remove(path) })
}
