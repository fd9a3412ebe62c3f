package session

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// A command is routed by the kind of the selected database. FLUSHALL, and SWAPDB of two other databases, also concern
// the other kind. They run there as if the client had selected one of its databases.

// standIns returns a database for each kind in which a command must run, or nil if the selected database suffices.
func (s *session) standIns(cmd *command.Command, args [][]byte) []int {
	l := s.srv.ks.Layout()
	if !cmd.Is(command.Empties) || cmd.Is(command.EmptiesSelected) || len(l.CacheDatabases()) == 0 || s.caller.Forwarded() {
		return nil
	}
	if !cmd.Is(command.Swaps) {
		return []int{0, l.CacheDatabases()[0]} // the cache is last, so that no value outlives the data it was made from
	}
	if named := cmd.Databases(args); len(named) > 0 && l.KindIn(named[0]) != l.KindIn(s.caller.DB()) {
		return named[:1]
	}
	return nil
}

// runInEach runs a write with each of the databases selected in turn. It replies with the first error, or the last reply.
func (s clusterSession) runInEach(c *engine.Call, databases []int) {
	selected, home, mark, failures := s.caller.DB(), c.Home, c.Out.Mark(), c.Out.Errors()
	use := func(db int) {
		s.caller.SetDB(db)
		c.DB.Select(db)
	}
	defer use(selected)

	l := s.srv.ks.Layout()
	for _, db := range databases {
		c.Out.Truncate(mark)
		use(db)
		c.Home = home && l.KindIn(db) == l.KindIn(selected) // a client that routes knows only the masters of its own kind
		if s.cluster.needsTransaction(s.session, c.Cmd, c.Args) {
			s.transactOne(c)
		} else {
			s.cluster.shards.Propose(c)
		}
		if c.Home = home; c.Out.Errors() != failures {
			return
		}
	}
}
