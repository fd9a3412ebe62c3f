package session

import (
	"slices"
	"time"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/internal/pubsubrelay"
	"github.com/cachedserver/cached/server/internal/replication"
	"github.com/cachedserver/cached/server/internal/sharedconfig"
	"github.com/cachedserver/cached/server/internal/wakeup"
	"github.com/cachedserver/cached/server/multikey"
	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/server/shard/host"
)

// clusterMode is the mode of a node whose writes and evictions go through the partitions' logs.
type clusterMode struct {
	srv *Service

	shards     *shard.Log
	replicated *sharedconfig.Replicated
	relay      *pubsubrelay.Relay

	pauseRedirect func(wake func()) // calls wake after redirectPause; tests replace it

	// Commands with keys in several partitions.
	parts   *multikey.Pool
	handles []bool // by command ID: multikey can run the command in steps
	wakeups *wakeup.Hub
}

func newClusterMode(srv *Service, c *Cluster) *clusterMode {
	m := &clusterMode{srv: srv, shards: c.Shards, replicated: c.Metadata, relay: c.Relay, parts: c.Parts, wakeups: c.Wakeups}
	m.pauseRedirect = func(wake func()) { time.AfterFunc(redirectPause, wake) }
	m.handles = make([]bool, srv.table.Len())
	for _, cmd := range srv.table.All() {
		m.handles[cmd.ID()] = srv.locals[cmd.ID()].run == nil && (multikey.Handles(cmd) || cmd.Apart != nil)
	}
	return m
}

// layout returns the partitions of the selected database.
func (s *session) layout() layout.Layout { return s.srv.ks.Layout().In(s.caller.DB()) }

// clusterSession is a session with access to the cluster's state. Only clusterMode creates one,
// so its methods cannot run on a standalone node.
type clusterSession struct {
	*session
	cluster *clusterMode
}

func (m *clusterMode) session(s *session) clusterSession { return clusterSession{s, m} }

func (m *clusterMode) flush() { m.shards.Flush() }

// checkReplicas refuses writes after FEED FENCE, and below min-replicas-to-write.
func (m *clusterMode) checkReplicas(onlyCache bool) error {
	if m.shards.Fenced() {
		return host.ErrFenced
	}
	node := m.srv.member.Node()
	if node == nil || onlyCache {
		return nil
	}
	if n := m.srv.replicas.Required(); n > 0 && replication.LacksFollowers(node.Topology(), n) && m.srv.config.Int("min-replicas-max-lag") > 0 {
		return errFewReplicas
	}
	return nil
}

func (m *clusterMode) checkDiskSpace(db int, cmd *command.Command, args [][]byte, flags command.Flags) error {
	if node := m.srv.member.Node(); node != nil && node.DisksFull() && m.shards.Layout().KindIn(db) == layout.Durable {
		return host.ErrDisksFull
	}

	full := m.shards.Memory().OutOfDisk()
	if full == nil || flags&command.DenyOOM == 0 {
		return nil
	}

	keys, l := cmd.KeysOf(args, nil), m.shards.Layout().In(db)
	if len(keys) == 0 && l.Kind() == layout.Durable || slices.ContainsFunc(keys, func(key []byte) bool { return slices.Contains(full, l.Of(key)) }) {
		return host.ErrNoDiskSpace
	}
	return nil
}

// checkQueueable refuses REPLICAOF before EXEC, because Sentinel queues CLIENT KILL after it.
func (m *clusterMode) checkQueueable(cmd *command.Command) error {
	if m.srv.locals[cmd.ID()].makesReplica {
		return replication.ErrClusterNode
	}
	return nil
}

// sharded treats a cluster that will always have one partition as a single node, except on the cluster port.
func (m *clusterMode) sharded(s *session) bool {
	return s.caller.OnClusterPort() || m.shards.Layout().Durable().MaxCount() > 1
}

func (m *clusterMode) spans(s *session, cmd *command.Command, args [][]byte) bool {
	return m.needsTransaction(s, cmd, args) || s.standIns(cmd, args) != nil
}

// needsTransaction reports whether a data command must lock several partitions of the selected database.
func (m *clusterMode) needsTransaction(s *session, cmd *command.Command, args [][]byte) bool {
	return (!s.caller.OneSlot() || m.dividesSlot(s.caller.DB(), cmd, args)) && (m.handles[cmd.ID()] && m.shards.Spans(s.caller.DB(), cmd, args) || m.session(s).needsAtomicity(cmd, args))
}

func (m *clusterMode) hasOneLeader(db int, keys [][]byte) bool {
	l := m.shards.Layout().In(db)
	leader := m.shards.Leader(l.Of(keys[0]))
	return !slices.ContainsFunc(keys[1:], func(key []byte) bool { return m.shards.Leader(l.Of(key)) != leader })
}

func (m *clusterMode) fullFor(s *session, cmd *command.Command) bool {
	if m.srv.locals[cmd.ID()].run != nil && cmd.Is(command.DenyOOM) { // every node stores a function library
		return m.shards.AnyFull()
	}
	return s.batch.InMulti() && m.shards.Full()
}

func (m *clusterMode) fullForScripts() bool { return m.shards.Full() }

// forecast returns nothing, because the partition's leader makes room for the results.
func (*clusterMode) forecast(*session, *engine.Call) command.Forecast { return command.Forecast{} }

func (m *clusterMode) coordinate(s *session, c *engine.Call) (handled bool) {
	if sp := s.wait.call.Load().worker().spooledDeletion(); sp != nil {
		m.session(s).runDeletion(c, sp)
		return true
	}
	if databases := s.standIns(c.Cmd, c.Args); databases != nil {
		m.session(s).runInEach(c, databases)
		return true
	}
	if m.needsTransaction(s, c.Cmd, c.Args) {
		m.session(s).runSpanning(c)
		return true
	}
	if c.Cmd.Is(command.Write) && c.Cmd.Is(command.Agreed) {
		var err error
		c.Budget.Own.Blocked(func() { err = m.replicated.SetPrefix(c.Args) })
		if err != nil {
			c.Out.Error(err)
			return true
		}
	}
	return false
}

// unlockedInfo omits Replication, whose offsets come from the partitions.
func (*clusterMode) unlockedInfo() info.Sections { return info.SectionServer }

func (m *clusterMode) peerCongestion() *admit.Barrier { return m.relay.PeerCongestion() }
