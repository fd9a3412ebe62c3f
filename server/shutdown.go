package server

import (
	"cmp"
	"context"
	"errors"
	"time"
)

// Close stops serving: commands that were received are finished and replied to
// until ctx ends, then everything is given back, in the reverse order of New.
// Once is enough; again gives the same answer.
func (srv *Server) Close(ctx context.Context) error {
	return srv.shutdown.CloseOnce(func() error { return cmp.Or(srv.dataImport.Stop(), srv.close(ctx)) })
}

func (srv *Server) close(ctx context.Context) error {
	ctx, cancel := srv.shutdown.UntilHurried(ctx)
	defer cancel()
	srv.snapshotClaim.BeginShutdown(srv.config.BasePort())
	srv.mode.drain(ctx)
	srv.shutdown.BeginClosing()
	srv.sentinel.Close()
	srv.disk.StopLoading()
	srv.backups.Close()
	srv.master.Close()
	srv.pauses.End()
	srv.net.StopListening()
	srv.sessions.InterruptWaits()
	if srv.stopsGracefully() {
		srv.sessions.AwaitClaims()
	}
	srv.stale.Close()
	err := srv.closeClients(ctx) // clients add jobs for the workers until it returns
	srv.sessions.AwaitPutBacks(ctx)
	srv.mode.abandonRequests()
	srv.scripts.Close()
	srv.sessions.AwaitWorkers()
	err = errors.Join(err, srv.mode.closeLog())
	srv.sessions.AwaitPutBacks(context.WithoutCancel(ctx)) // they use the keyspace
	srv.cron.stop()
	srv.recorder.Close()
	srv.advisor.Close()
	srv.replicas.Close()
	srv.keyStats.Close()
	return errors.Join(err, srv.closeDisk(), srv.ks.Close())
}

// Done returns a channel that is closed when a shutdown is requested. The owner of the node must then close it.
func (srv *Server) Done() <-chan struct{} { return srv.shutdown.Done() }

// Hurried reports whether the request was not to wait for clients (SHUTDOWN NOW).
func (srv *Server) Hurried() bool { return srv.shutdown.Hurried() }

// SaveProgress returns a counter that grows while a snapshot that Close waits for is being
// written or retried. It takes no locks.
func (srv *Server) SaveProgress() int64 {
	progress := srv.disk.SaveProgress()
	if node := srv.Node(); node != nil {
		progress += node.SaveProgress()
	}
	return progress
}

// Leave prepares the node to stop. The node reports that it wants no new clients. In a cluster, it
// also hands over the partitions that it leads. It continues to serve until Close.
func (srv *Server) Leave(ctx context.Context) error {
	ctx, cancel := srv.shutdown.UntilHurried(ctx)
	defer cancel()
	srv.shutdown.BeginLeaving()
	srv.mode.drain(ctx)
	srv.sentinel.Leave(ctx)
	srv.clients.Move(ctx)
	return nil
}

// stopsGracefully reports whether the current shutdown may wait for clients.
func (srv *Server) stopsGracefully() bool {
	return srv.shutdown.Leaving() && !srv.Hurried() && srv.config.Int("drain-timeout") > 0
}

// replyGrace is the least time that a graceful shutdown allows for the replies of commands in flight.
const replyGrace = 3 * time.Second

// closeClients delivers the outstanding replies and closes all connections. Leave may have used up ctx.
func (srv *Server) closeClients(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok && srv.stopsGracefully() && time.Until(deadline) < replyGrace {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), replyGrace)
		defer cancel()
	}
	ctx, cancel := srv.shutdown.UntilHurried(ctx)
	defer cancel()
	if err := srv.net.Close(ctx); !srv.Hurried() { // NOW asks to disconnect the clients
		return err
	}
	return nil
}

// Responds reports whether the node serves requests within the given time. It is meant for a watchdog.
func (srv *Server) Responds(patience time.Duration) bool { return srv.net.Responds(patience) }

// TakesClients returns nil if the node should receive clients, and otherwise the reason.
func (srv *Server) TakesClients() error {
	if srv.shutdown.Leaving() {
		return errLeaving
	}
	return srv.Ready()
}
