package session

import (
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/route"
)

// A session submits the commands of a pipeline together, and partitions run their shares
// concurrently. It reads no further command until all are answered. To order a command after the
// earlier ones, the session therefore leaves it for the next submission, at the cost of a round trip.
//
// This file decides which data commands wait in that way. PUBLISH, EXEC, scripts, blocking commands
// and commands that span partitions always wait (checkInflight).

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

// strictness holds the settings that order commands across partitions. It is immutable.
type strictness struct {
	all  bool          // strict-order
	keys *layout.Rules // strict-keys

	wildcard bool // keys contains "*"
}

// strictnessFor returns the settings that apply to a session. A client of the cluster port divides its commands
// among the nodes, so strict-keys could not order them.
func (srv *Service) strictnessFor(s *session) strictness {
	strict := *srv.strict.Load()
	if s.caller.Routed() {
		strict.keys = nil
	}
	return strict
}

// hasStrictKey reports whether strict-keys selects a key of a command.
func (s *session) hasStrictKey(cmd *command.Command, args [][]byte) bool {
	_, ok := s.strictKey(cmd, args)
	return ok
}

// strictKey returns the first key of a command that strict-keys selects.
func (s *session) strictKey(cmd *command.Command, args [][]byte) (key []byte, ok bool) {
	if !s.exemptsCache() {
		return route.StrictKey(s.strict.keys, cmd, args)
	}

	var few [8][]byte
	for _, key := range cmd.KeysOf(args, few[:0]) {
		if s.srv.ks.PrefixProtects(key) && s.strict.keys.MatchName(key) {
			return key, true
		}
	}
	return nil, false
}

// exemptsCache reports whether strict-keys has "*" and the selected database is a cache, where "*" selects only the
// keys that a prefix rule protects. The result is not stored, because SELECT or a new rule can change it at any time.
func (s *session) exemptsCache() bool {
	return s.strict.wildcard && s.strict.keys != nil && s.srv.ks.IsCache(s.caller.DB())
}

// strictCall remembers the last call of a submission that has a strict key. All earlier ones are in the same partition.
type strictCall struct {
	key    []byte
	exists bool
}

func (c *strictCall) add(s *session, cmd *command.Command, args [][]byte) {
	if key, ok := s.strictKey(cmd, args); ok {
		c.key, c.exists = append(c.key[:0], key...), true
	}
}

// waitsForOrder reports whether a data command must wait for the calls that l has collected.
func (m *clusterMode) waitsForOrder(s *session, l *execContext, cmd *command.Command, args [][]byte) bool {
	if earlier := &l.begun.strict; earlier.exists {
		if key, ok := s.strictKey(cmd, args); ok && m.shards.KeyMayOvertake(s.caller.DB(), earlier.key, key) {
			return true
		}
	}
	ordered := s.strict.all || cmd.Is(command.HandsOff) && !l.begun.writes.continuedBy(cmd)
	return ordered && m.shards.MayOvertake(l.collects, cmd, args, !s.strict.all) ||
		m.shards.OverwritesRead(l.collects, cmd, args)
}

// needsAtomicity reports whether the settings make a transaction of a command that is otherwise
// split by partition. Reads are included, because a split MGET could see the second of two
// consecutive SETs and miss the first. A connection that accepts stale reads keeps them.
func (s clusterSession) needsAtomicity(cmd *command.Command, args [][]byte) bool {
	always := s.strict.all || s.caller.OnClusterPort() || s.caller.Forwarded() // for a forwarded call, the client's node has decided
	if !always && s.strict.keys == nil {
		return false
	}
	stale := cmd.Is(command.Read) && s.age != command.Newest && s.age != command.ByLease
	return !stale && s.cluster.shards.Scatters(cmd, args) && (always || s.hasStrictKey(cmd, args))
}

// AdoptStrictness applies strict-order and strict-keys.
func (srv *Service) AdoptStrictness() error {
	keys, err := layout.ParseRules(srv.config.String("strict-keys"))
	srv.strict.Store(&strictness{all: srv.config.Bool("strict-order"), keys: keys, wildcard: keys.MatchName(nil)})
	return err
}
