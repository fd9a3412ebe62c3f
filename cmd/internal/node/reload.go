package node

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/cachedserver/cached/server"
)

// reloadAt has the node read its files again at each SIGHUP: logrotate, a renewed
// certificate, a changed setting. The log file needs no signal: see logqueue.File.
// When it ends SIGHUP does nothing: a closed terminal must not cut a shutdown short.
func reloadAt(signals chan os.Signal, srv *server.Server, boss *supervisor, started <-chan struct{}) (end func(context.Context) error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range signals {
			select {
			case <-started:
				boss.tell(daemon.SdNotifyReloading + "\n" + daemon.SdNotifyMonotonicUsec())
				srv.Reload()
				boss.tell(daemon.SdNotifyReady)
			default: // READY=1 would end the startup before the resync has finished
				srv.Reload()
			}
		}
	}()
	return func(context.Context) error {
		signal.Ignore(syscall.SIGHUP)
		signal.Stop(signals)
		close(signals)
		<-done
		return nil
	}
}
