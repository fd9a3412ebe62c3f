package server

import (
	"io"

	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/internal/changefeed"
	"github.com/cachedserver/cached/server/internal/mirroring"
	"github.com/cachedserver/cached/server/internal/replication"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/replicas"
)

// openReplication creates both sides of Redis replication.
func (srv *Server) openReplication() {
	srv.replicas = replicas.New(replicas.Options{
		Config: srv.config, Keyspace: srv.ks, Engine: srv.engine, Disk: srv.disk, Table: srv.table,
		Logger: srv.logger, Keys: srv.encryption.Ring(), RunID: srv.runID, Closing: srv.shutdown.Closing(),
	})
	dispatcher, node := srv.sessions.ReplicaHost()
	srv.master = replication.New(replication.Options{
		Config: srv.config, Engine: srv.engine, Table: srv.table, Disk: srv.disk, Replicas: srv.replicas,
		Scripts: srv.scripts.Interpreter, Tracking: srv.tracking, Logger: srv.logger,
		Dispatcher: dispatcher, Node: node, Dial: srv.certs.Dial, Now: srv.Now, Cluster: srv.cluster.member,
	})
}

// isReplica reports whether the node has a master.
func (srv *Server) isReplica() bool { return srv.master.Active() }

// diskMaster implements persist.Master. It finds the follower on each call, because the follower
// depends on the disk and is created after it.
type diskMaster struct{ srv *Server }

func (m diskMaster) Replay(in io.Reader) (int64, error) { return m.srv.master.Replay(in) }

func (m diskMaster) Origin() func(mark func()) persist.Origin { return m.srv.master.Origin() }

func (srv *Server) openFeeds() {
	srv.feeds = changefeed.New(changefeed.Options{
		Config: srv.config, Keyspace: srv.ks, Disk: srv.disk, Table: srv.table, Logger: srv.logger,
		Libraries: func() ([]byte, error) { return scripting.DumpLibraries(srv.scripts.Libraries()) },
		Room:      func() int64 { return srv.net.BacklogRoom(0) },
		Member:    &srv.member, Shards: srv.cluster.shards, Metadata: srv.cluster.metadata,
	})
}

func (srv *Server) openMirrors() {
	srv.mirrors = mirroring.New(mirroring.Options{
		Member: &srv.member, Keyspace: srv.ks, Dial: srv.certs.Dial, DialTrusting: srv.certs.DialTrusting, Logger: srv.logger, Now: srv.Now,
		Retention: func() retention.Settings { return srv.backups.Retention() }, Joining: srv.joining.Closed,
	})
}
