package session

import (
	"slices"

	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/store"
)

// This file hides the databases that a user may not use, and shows an application's own as 0 and 1.

// qualify returns the arguments of a client's call with names and databases in their stored form.
func (s *session) qualify(cmd *command.Command, args [][]byte) [][]byte {
	if cmd.Name == "SELECT" {
		cmd.EachDatabase(args, func(_, db int) { s.caller.NoteDatabase(db) })
	}
	return request.Qualify(s.push.Scope(), cmd, args)
}

func (s *session) renumbers() bool { return s.caller.ShownDatabases() != namespace.Databases{} }

// showDatabase changes a stored number to the client's. It returns false if the user may not use the database.
func (s *session) showDatabase(db *int) bool {
	visible := s.push.MayUse(*db)
	*db = s.caller.ShownDatabases().Shown(*db)
	return visible
}

// showRule is showDatabase for the name of a rule. The rules of prefixes are always visible.
func (s *session) showRule(name *string) bool {
	db, ofDatabase := retention.RuleDatabase(*name)
	if !ofDatabase {
		return true
	}

	visible := s.showDatabase(&db)
	*name = retention.DatabaseRule(db)
	return visible
}

// shown returns copies of the elements that show accepts, with its changes.
func shown[T any](list []T, show func(*T) bool) (result []T) {
	for _, element := range list {
		if show(&element) {
			result = append(result, element)
		}
	}
	return result
}

// shownRules returns the rules for an application's PREFIX LIST.
func (s *session) shownRules() []store.Prefix {
	return shown(s.srv.ks.CurrentRules(), func(p *store.Prefix) bool { return s.showRule(&p.Name) })
}

// showInfo adapts the sections of INFO that name databases.
func (s *session) showInfo(snapshot *info.Snapshot) {
	s.showKeyspace(&snapshot.Keyspace)
	snapshot.Prefixes = shown(snapshot.Prefixes, func(p *store.PrefixUse) bool { return s.showRule(&p.Name) })
	snapshot.Databases = shown(snapshot.Databases, func(d *activity.DatabaseStats) bool { return s.showDatabase(&d.DB) })

	if s.renumbers() {
		snapshot.Persistence.CacheDatabases = shown(snapshot.Persistence.CacheDatabases, s.showDatabase)
	}
}

// showKeyspace makes the databases that the user may not use look empty.
func (s *session) showKeyspace(stats *store.Stats) {
	visible := slices.Clone(stats.Databases) // it may be shared
	clear(visible)

	for db, counts := range stats.Databases {
		if s.showDatabase(&db) {
			visible[db] = counts
		}
	}
	stats.Databases = visible
}
