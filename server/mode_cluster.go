package server

import (
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/internal/debugcmd"
	"github.com/cachedserver/cached/server/internal/hotkeys"
	"github.com/cachedserver/cached/server/internal/recorder"
	"github.com/cachedserver/cached/server/internal/replication"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/pubsub"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/server/store"
)

// clusterMode is the mode of a node whose writes and evictions go through the partitions' logs.
type clusterMode struct{ srv *Server }

func (m clusterMode) configureStore(o *store.Options) {
	o.Partitions = m.srv.clusterSetup().Partitions()
}

func (m clusterMode) configureHub(o *pubsub.Options) {
	o.Spread, o.ChargeRemote = func(encoded []byte) { m.srv.relay.Spread(encoded) }, m.srv.ks.Account(reserve.Clients) // the relay is made after the hub
	o.CanMarkEvents = func() bool { return m.srv.member.Supports(meta.FeatureRelease7) }
}

func (m clusterMode) configureDisk(o *persist.Options)            { o.Cluster = clusterSnapshots(m) }
func (m clusterMode) configureNetwork(o *network.Options)         { o.HandedOver = m.srv.shards.Flush }
func (clusterMode) configureScripting(o *scripting.Options)       { o.Clustered = true }
func (m clusterMode) configureReplication(o *replication.Options) { o.Cluster = &m.srv.member }
func (m clusterMode) configureRecorder(o *recorder.Options)       { o.Shards = m.srv.shards }
func (m clusterMode) configureDebug(h *debugcmd.Handler)          { h.Shards = m.srv.shards }
func (clusterMode) newHotKeys() *hotkeys.Tracker                  { return hotkeys.New(true) }
func (m clusterMode) openLog()                                    { m.srv.openShards() }

func (m clusterMode) followConfig() {
	srv, cfg := m.srv, m.srv.config
	cfg.OnChanges([]string{"bind", "port", "tls-port"}, func() error { return errDoorsOfMember })
	cfg.OnChanges([]string{"appendfsync"}, srv.adoptWALSync)
	cfg.OnChanges([]string{"fill-rate"}, m.adoptFillRate)
	cfg.OnChanges([]string{"cluster-max-write"}, m.adoptLargestWrite)
	cfg.OnChanges([]string{"leaders-follow-traffic"}, m.adoptLeaderPlacement)
	cfg.OnChanges([]string{"read-leases"}, m.adoptReadLeases)
	cfg.OnChanges([]string{"save"}, m.warnOfSave)
	cfg.OnChanges([]string{"appendonly"}, func() error { return errLogOfMember })
	_, _, _, _ = m.adoptLargestWrite(), m.adoptLeaderPlacement(), m.adoptReadLeases(), m.warnOfSave() // they cannot fail
}

func (m clusterMode) adoptMaxMemory() error {
	m.srv.ks.SetMaxMemory(m.srv.config.Int("maxmemory"))
	m.srv.shards.BoundChanged()
	if node := m.srv.Node(); node != nil {
		node.SetLogBytes(clustersetup.LogBytes(m.srv.config))
	}
	return nil
}

// adoptFillRate also throttles the resyncs that are in progress.
func (m clusterMode) adoptFillRate() error {
	if node := m.srv.Node(); node != nil {
		node.SetFillRate(m.srv.config.Int("fill-rate"))
	}
	return nil
}

func (m clusterMode) adoptLeaderPlacement() error {
	m.srv.shards.SetFollowsTraffic(m.srv.config.Bool("leaders-follow-traffic"))
	return nil
}

func (m clusterMode) adoptReadLeases() error {
	m.srv.shards.SetReadLeases(m.srv.config.Bool("read-leases"))
	return nil
}

func (m clusterMode) adoptLargestWrite() error {
	m.srv.shards.SetLargestWrite(m.srv.config.Int("cluster-max-write"))
	return nil
}

// warnOfSave logs that a cluster does not follow the save schedule.
func (m clusterMode) warnOfSave() error {
	if cfg := m.srv.config; cfg.SavesReplicas() {
		m.srv.logger.Warn("cluster nodes ignore the save schedule and save only at shutdown. Set appendonly yes to write changes to disk as they happen",
			"save", cfg.String("save"))
	}
	return nil
}

func (m clusterMode) flush()           { m.srv.shards.Flush() }
func (m clusterMode) abandonRequests() { m.srv.shards.AbandonRequests() }

func (m clusterMode) closeLog() error {
	defer m.srv.shards.Wait()
	return m.srv.closeCluster()
}

// checkReplicas refuses writes only after FEED FENCE. A majority has every write before it is acknowledged.
func (m clusterMode) checkReplicas() error {
	if m.srv.shards.Fenced() {
		return shard.ErrFenced
	}
	if node := m.srv.Node(); node != nil && node.DisksFull() {
		return errDisksFull
	}
	return nil
}

// checkQueueable refuses REPLICAOF before EXEC, because Sentinel queues CLIENT KILL after it.
func (m clusterMode) checkQueueable(cmd *command.Command) error {
	if m.srv.locals[cmd.ID()].makesReplica {
		return replication.ErrClusterNode
	}
	return nil
}

func (clusterMode) hasCluster() bool { return true }

// sharded treats a cluster with one partition as a single node, except on the cluster port.
func (m clusterMode) sharded(s *session) bool {
	return s.onClusterPort || m.srv.shards.Partitions() > 1
}

func (m clusterMode) spans(s *session, cmd *command.Command, args [][]byte) bool {
	return !s.oneSlot() && (m.srv.handles[cmd.ID()] && m.srv.shards.Spans(cmd, args) || s.needsAtomicity(cmd, args))
}

func (m clusterMode) fullFor(s *session, cmd *command.Command) bool {
	if m.srv.locals[cmd.ID()].run != nil && cmd.Is(command.DenyOOM) { // every node stores a function library
		return m.srv.shards.AnyFull()
	}
	return s.inMulti() && m.srv.shards.Full()
}

func (m clusterMode) fullForScripts() bool { return m.srv.shards.Full() }

// forecast returns nothing, because the partition's leader makes room for the result.
func (clusterMode) forecast(*session, *execContext, *command.Command, [][]byte) command.Forecast {
	return command.Forecast{}
}

func (clusterMode) coverWrites(b *command.Budget)      { b.CoverWrites(true) }
func (m clusterMode) forwards(key []byte) bool         { return m.srv.shards.Forwards(key) }
func (m clusterMode) checkWriteSize(bytes int64) error { return m.srv.shards.CheckWriteSize(bytes) }

// makeRoom reserves memory for the copies of a value, which every replica holds in the log entry and in the
// keyspace. Leaders evict asynchronously, so the session pauses until they have caught up.
func (m clusterMode) makeRoom(s *session, long *longCommand) {
	size := int64(long.omitted)
	reserve := func(need int64) { s.awaitsRoom(long, min(need, reserveAhead*long.buffered)-long.buffered) }
	if !long.cmd.Is(command.DenyOOM) {
		if s.scripted(long.cmd) { // it may not write at all, so it is not refused
			reserve(size)
		}
		return
	}
	if long.fitting < size {
		if most := m.largestWrite(long.room()); size > most {
			if !s.pollMemory(&long.polls, maxDeletionPolls) {
				long.refuse(errWriteCannotFit(size, max(most, 0)))
			}
			return
		}
		long.fitting = size
	}
	need, extra := 2*size, min(size, m.srv.ks.MaxMemory()/8)
	if long.forwarded { // this node also keeps the request for a retry
		need += extra
	}
	if m.srv.config.Bool("appendonly") { // snapshots, encryption and reads of the WAL copy the value
		need += extra
	}
	reserve(need)
}

// largestWrite returns the size of the largest write for which this node can make room.
func (m clusterMode) largestWrite(free, evictable int64) int64 {
	// The leader admits a write with a margin of an eighth, while its log entry is in memory as well.
	withEntry := func(room int64) int64 { return room * 8 / 17 }
	return max(withEntry(free), min(withEntry(free+evictable), reserve.Eviction.Of(m.srv.ks.MaxMemory())*8/9))
}

func (clusterMode) proposeExec(s *session, l *execContext, cmd *command.Command, args [][]byte) bool {
	return s.proposeExec(l, cmd, args)
}

func (clusterMode) planCalls(s *session, queue []queued) [][][]byte { return s.plainCalls(queue) }

// scriptAborted does nothing, because the partition rolls the script back.
func (clusterMode) scriptAborted() {}

func (m clusterMode) putBack(db int, cmd *command.Command, args [][]byte, reply *protocol.Writer) {
	m.srv.putBack(db, cmd, args, reply.Drain())
}
