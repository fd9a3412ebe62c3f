package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/server/config"
)

// supervisor is systemd, told by the protocol of sd_notify(3): datagrams of NAME=value
// lines to the socket that NOTIFY_SOCKET names. nil: nobody wants to know.
type supervisor struct {
	conn     *net.UnixConn
	watchdog time.Duration // how often it wants to hear that the node is well; 0: never
}

const (
	// toldWithin bounds how long systemd may take to accept a datagram.
	toldWithin = time.Second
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
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		logger.Warn("cannot connect to NOTIFY_SOCKET; systemd will not be notified when the node is ready", "err", err)
		return nil
	}
	return &supervisor{conn: conn, watchdog: watchdogTime(os.Getenv("WATCHDOG_USEC"), os.Getenv("WATCHDOG_PID"))}
}

// watchdogTime is sd_watchdog_enabled(3).
func watchdogTime(usec, pid string) time.Duration {
	n, err := strconv.ParseInt(usec, 10, 64)
	if err != nil || n <= 0 || pid != "" && pid != strconv.Itoa(os.Getpid()) {
		return 0
	}
	return time.Duration(n) * time.Microsecond
}

// tell sends lines. That nobody takes them harms nobody here.
func (s *supervisor) tell(lines string) {
	if s != nil {
		_ = s.conn.SetWriteDeadline(time.Now().Add(toldWithin))
		_, _ = s.conn.Write([]byte(lines))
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
				s.tell("WATCHDOG=1")
			}
		}
	}()
	return func(context.Context) error {
		close(quit)
		<-done
		return s.conn.Close()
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
