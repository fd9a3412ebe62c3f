package node

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/server/config"
)

// supervisor reports the node's state to systemd. It is nil if the node is not supervised.
type supervisor struct {
	watchdog time.Duration // how often it wants to hear that the node is well; 0: never
}

const (
	// statusEvery is how often the status line follows the node.
	statusEvery = 5 * time.Second
	// startsWithin is the time that a node which reads its data asks for, again and again.
	startsWithin = 60 * time.Second
)

// newSupervisor finds who is to be told, by the setting supervised.
func newSupervisor(cfg *config.Config, logger *slog.Logger) *supervisor {
	how, path := cfg.String("supervised"), os.Getenv("NOTIFY_SOCKET")
	switch {
	case how == "no" || how == "auto" && path == "":
		return nil
	case how == "upstart" || path == "":
		logger.Warn("the supervised setting has no effect: it requires systemd with Type=notify", "supervised", how)
		return nil
	}
	if _, err := daemon.SdNotify(false, "STATUS=Starting"); err != nil {
		logger.Warn("cannot connect to NOTIFY_SOCKET; systemd will not be notified when the node is ready", "err", err)
		return nil
	}
	watchdog, _ := daemon.SdWatchdogEnabled(false) // an invalid value turns the watchdog off
	return &supervisor{watchdog: watchdog}
}

// tell sends NAME=value lines. It ignores errors, because the node works without systemd.
func (s *supervisor) tell(lines string) {
	if s != nil {
		_, _ = daemon.SdNotify(false, lines)
	}
}

// attend tells how the node is, from its start to its end. The watchdog hears from it as
// long as its event loops work.
func (s *supervisor) attend(srv *server.Server, ready <-chan struct{}) (stop func(context.Context) error) {
	if s == nil {
		return func(context.Context) error { return nil }
	}
	quit, done := make(chan struct{}), make(chan struct{})
	every := statusEvery
	if s.watchdog > 0 {
		every = min(every, s.watchdog/3)
	}
	go func() {
		defer close(done)
		last := ""
		for tick := time.NewTicker(every); ; {
			select {
			case <-quit:
				tick.Stop()
				return
			case <-ready:
				ready, last = nil, status(srv)
				s.tell("READY=1\nSTATUS=" + last)
			case <-tick.C:
			}
			if now := status(srv); now != last {
				last = now
				s.tell("STATUS=" + now)
			}
			if ready != nil {
				s.tell(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", startsWithin.Microseconds()))
			}
			if s.watchdog > 0 && srv.Responds(s.watchdog/3) {
				s.tell(daemon.SdNotifyWatchdog)
			}
		}
	}()
	return func(context.Context) error {
		close(quit)
		<-done
		return nil
	}
}

// awaitResync closes resynced when the supervisor may go on to restart another node, unless ctx ends first.
func (s *supervisor) awaitResync(ctx context.Context, srv *server.Server, resynced chan<- struct{}) {
	if node := srv.Node(); s != nil && node != nil {
		node.AwaitResync(ctx)
	}
	if ctx.Err() == nil {
		close(resynced)
	}
}

// stopping tells that the node ends, and asks for the time that handing over may take:
// drain-timeout may be longer than the unit's TimeoutStopSec.
func stopping(patience time.Duration) string {
	return fmt.Sprintf("STOPPING=1\nSTATUS=Shutting down\nEXTEND_TIMEOUT_USEC=%d", (patience + startsWithin).Microseconds())
}

// status is a line for people, as systemctl status shows it.
func status(srv *server.Server) string {
	if srv.Loading() {
		return "Loading data from disk"
	}
	if err := srv.TakesClients(); err != nil {
		return "Not ready: " + err.Error()
	}
	return "Ready to accept connections"
}
