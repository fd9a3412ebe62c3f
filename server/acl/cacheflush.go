package acl

import (
	"slices"
	"strings"

	"github.com/cachedserver/cached/server/command"
)

// The rule +flushdb|cache allows FLUSHDB in cache databases only. It has the form of a first-argument rule, so older
// releases and Redis can read it. There it grants nothing, because "FLUSHDB cache" is a syntax error.
//
// Rules do not know which databases are caches. Check therefore allows the call, and the session asks FlushesOnlyCaches.

// flushesCaches reports whether cmd is FLUSHDB and the selector has the rule +flushdb|cache.
func (s *selector) flushesCaches(cmd *command.Command) bool {
	return cmd.Is(command.EmptiesSelected) &&
		slices.ContainsFunc(s.firstArgs[cmd.ID()], func(arg string) bool { return strings.EqualFold(arg, "cache") })
}

// FlushesOnlyCaches reports whether the user lacks the unconditional permission for a call of FLUSHDB in db.
func (r *Rules) FlushesOnlyCaches(db int, cmd *command.Command, args [][]byte) bool {
	return !slices.ContainsFunc(r.selectors, func(s *selector) bool { return s.databases.has(db) && s.mayRun(cmd, args) })
}
