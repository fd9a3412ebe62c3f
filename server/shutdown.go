package server

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
)

// shutdown is how the command SHUTDOWN reaches whoever started the node.
type shutdown struct {
	once  sync.Once
	done  chan struct{} // closed when somebody asked for the end
	now   atomic.Bool   // without waiting for clients
	save  atomic.Int32  // wantSave or wantNone, if the client said
	force atomic.Bool   // even if the last snapshot cannot be written

	leaving atomic.Bool   // the end has begun: no new clients, please
	closing chan struct{} // closed when Close begins: whatever sleeps on a worker wakes
	closed  sync.Once     // guards err, what closing came to
	err     error
}

const (
	wantSave = 1
	wantNone = 2
)

// saves tells whether the node's last act is a snapshot: when it was asked for, or
// that is usual, for there are save points.
func (d *shutdown) saves(usual bool) bool {
	switch d.save.Load() {
	case wantSave:
		return true
	case wantNone:
		return false
	}
	return usual
}

// Done is closed when a client asked the node to end. Whoever made the node
// closes it then.
func (srv *Server) Done() <-chan struct{} { return srv.shutdown.done }

// Hurried tells whether that client asked not to wait for others (SHUTDOWN NOW).
func (srv *Server) Hurried() bool { return srv.shutdown.now.Load() }

// SaveProgress returns a counter that grows while a snapshot that Close waits for is being
// written or retried. It takes no locks.
func (srv *Server) SaveProgress() int64 {
	progress := srv.disk.SaveProgress()
	if node := srv.Node(); node != nil {
		progress += node.SaveProgress()
	}
	return progress
}

// Leave makes the node ready to go: it tells that it wants no new clients, and
// hands over to others what it leads, in a cluster. It serves until Close.
func (srv *Server) Leave(ctx context.Context) error {
	srv.shutdown.leaving.Store(true)
	srv.drain(ctx)
	srv.moveClients(ctx)
	return nil
}

// Responds tells whether the node does within a time what clients ask: for a watchdog.
func (srv *Server) Responds(patience time.Duration) bool { return srv.net.Responds(patience) }

// TakesClients says why this node should get no clients; nil: it may have them.
func (srv *Server) TakesClients() error {
	if srv.shutdown.leaving.Load() {
		return errLeaving
	}
	return srv.Ready()
}

func shutdownCommands() []local {
	return []local{{Command: command.Command{
		Name: "SHUTDOWN", Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Syntax:  "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]",
		Summary: "Stops the node.",
		Flags:   command.Admin | command.NoScript | command.Loading | command.Stale | command.NoMulti | command.AllowBusy,
	}, run: (*session).shutDown, early: true}}
}

// shutDown answers nothing on success: the connection closes with the node.
func (s *session) shutDown(c *engine.Call) {
	var save, nosave, abort, now, force bool
	for _, word := range c.Args[1:] {
		switch {
		case argv.Is(word, "SAVE"):
			save = true
		case argv.Is(word, "NOW"):
			now = true
		case argv.Is(word, "ABORT"):
			abort = true
		case argv.Is(word, "NOSAVE"):
			nosave = true
		case argv.Is(word, "FORCE"):
			force = true
		default:
			c.Out.Error(protocol.ErrSyntax)
			return
		}
	}
	switch {
	case abort && len(c.Args) > 2, save && nosave:
		c.Out.Error(protocol.ErrSyntax)
	case abort:
		c.Out.Error(errNoShutdown)
	case save:
		s.srv.end(now, force, wantSave)
	case nosave:
		s.srv.end(now, force, wantNone)
	default:
		s.srv.end(now, force, 0)
	}
}

func (srv *Server) end(now, force bool, save int32) {
	srv.shutdown.once.Do(func() {
		srv.shutdown.save.Store(save)
		srv.shutdown.force.Store(force)
		srv.logger.Info("shutdown requested by a client")
		srv.shutdown.now.Store(now)
		close(srv.shutdown.done)
	})
}
