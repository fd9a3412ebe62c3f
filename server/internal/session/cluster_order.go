package session

import (
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/route"
)

// A session submits the commands of a pipeline together, and partitions run their shares
// concurrently. It reads no further command until all are answered. To order a command after the
// earlier ones, the session therefore leaves it for the next submission, at the cost of a round trip.
//
// This file decides which data commands wait in that way. PUBLISH, EXEC, scripts, blocking commands
// and commands that span partitions always wait (checkInflight). Two kinds of strict pipeline avoid a round trip
// per partition: reads are checked together, and writes run as one transaction (cluster_pipeline_spread.go).

// writeRun records whether all writes of a submission are calls of the same command.
type writeRun struct {
	last  *command.Command
	mixed bool
}

func (r *writeRun) add(cmd *command.Command) {
	if cmd != r.last && cmd.Is(command.Write) {
		r.last, r.mixed = cmd, r.last != nil
	}
}

// continuedBy reports whether cmd continues a bulk load, whose commands need no order among themselves.
func (r *writeRun) continuedBy(cmd *command.Command) bool {
	return cmd == r.last && !r.mixed && cmd.Is(command.BulkLoads)
}

// strictness holds the settings that make a cluster answer as one server. It is immutable.
type strictness struct {
	keys     *layout.Rules // strict-keys
	messages bool          // strict-order
}

// strictKeysFor returns the strict keys of a session. The rules of Redis Cluster have none.
func (srv *Service) strictKeysFor(s *session) *layout.Rules {
	if s.caller.OnClusterPort() || !srv.clustered || srv.ks.Layout().Durable().MaxCount() == 1 {
		return nil
	}
	return srv.strict.Load().keys
}

// hasStrictKey reports whether strict-keys selects a key of a command.
func (s *session) hasStrictKey(cmd *command.Command, args [][]byte) bool {
	_, ok := route.StrictKey(s.strictKeys, cmd, args)
	return ok
}

// strictCall remembers the last call of a submission that has a strict key.
type strictCall struct {
	key    []byte
	exists bool
}

// ordersStrictKeys reports whether the session's commands on strict keys keep their order. The Go SDK sends unrelated
// calls through each connection to a cluster port, and divides a program's calls among the nodes, so it gets only atomicity.
func (s *session) ordersStrictKeys() bool { return s.strictKeys != nil && !s.caller.Routed() }

func (c *strictCall) add(s *session, cmd *command.Command, args [][]byte) {
	if !s.ordersStrictKeys() {
		return
	}
	if key, ok := route.StrictKey(s.strictKeys, cmd, args); ok {
		c.key, c.exists = append(c.key[:0], key...), true
	}
}

// waitsForOrder reports whether a data command must wait for the calls that l has collected.
func (m *clusterMode) waitsForOrder(s *session, l *execContext, cmd *command.Command, args [][]byte) bool {
	if m.overtakesStrictCall(s, l, cmd, args) {
		return true
	}
	handsOff := cmd.Is(command.HandsOff) && !l.begun.writes.continuedBy(cmd)
	return handsOff && m.shards.MayOvertake(l.collects, s.caller.DB(), cmd, args, true) || m.shards.OverwritesRead(l.collects, cmd, args)
}

// overtakesStrictCall reports whether a strict command could take effect before a collected one.
func (m *clusterMode) overtakesStrictCall(s *session, l *execContext, cmd *command.Command, args [][]byte) bool {
	earlier := &l.begun.strict
	if !earlier.exists {
		return false
	}
	key, strict := route.StrictKey(s.strictKeys, cmd, args)
	if !strict {
		return false
	}

	onlyReads := l.begun.writes.last == nil && !cmd.Is(command.Write)
	if !onlyReads && len(key) > 0 && len(earlier.key) > 0 {
		m.shards.CountOrdered(s.caller.DB(), earlier.key, key)
	}
	return m.shards.MayOvertake(l.collects, s.caller.DB(), cmd, args, false) && !m.shards.JoinStrictReads(l.collects, cmd)
}

// needsAtomicity reports whether the settings make a transaction of a command that otherwise runs in each partition
// separately. A connection that accepts stale reads keeps them.
func (s clusterSession) needsAtomicity(cmd *command.Command, args [][]byte) bool {
	shards := s.cluster.shards
	if s.layout().Single() {
		return false
	}
	if cmd.Is(command.Empties) {
		return s.caller.Forwarded() || s.strictKeys != nil && s.srv.member.Supports(meta.FeatureRelease12)
	}

	always := s.caller.OnClusterPort() || s.caller.Forwarded() // for a forwarded call, the client's node has decided
	if cmd.Is(command.Read) {
		stale := s.age != command.Newest && s.age != command.ByLease
		if stale || !always && shards.ChecksStrictReads() {
			return false
		}
	}
	return (always || s.strictKeys != nil) && shards.Scatters(s.caller.DB(), cmd, args) && (always || s.hasStrictKey(cmd, args))
}

// AdoptStrictness applies strict-order and strict-keys.
func (srv *Service) AdoptStrictness() error {
	keys, err := layout.ParseRules(srv.config.String("strict-keys"))
	srv.strict.Store(&strictness{keys: keys, messages: srv.config.Bool("strict-order")})
	return err
}
