package backup

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/backup"
)

// readShared returns the users, rules and settings of a cached server.
func readShared(t *load.Target) (*backup.Shared, error) {
	shared := new(backup.Shared)
	r, err := t.Ask("BACKUP", "SHARED")
	if err != nil {
		return shared, err
	}
	return shared, json.Unmarshal(r.Str, shared)
}

func hasApplications(s *backup.Shared) bool {
	return slices.ContainsFunc(usersOf(s), load.User.IsApplication)
}

// ownerOf returns the application that has a database, or "".
func ownerOf(s *backup.Shared, db int) string { return load.Owner(usersOf(s), db) }

// checkOwners refuses a restore of all databases that would put an application's keys, rules or user into the databases of
// another, or where the application does not look for them. used lists the databases that have keys in the backup, and
// occupied those that have keys on the server.
func (d *Destination) checkOwners(t *load.Target, of *backup.Shared, used, occupied []int) error {
	if d.Databases != nil || d.server.Cached == "" {
		return nil
	}
	have, err := readShared(t)
	if err != nil || d.KeysOnly && !hasApplications(have) { // a user without BACKUP can restore only keys, and its own rules limit that
		return nil
	}

	changed := slices.Clone(used)
	for _, p := range of.Prefixes {
		if db, ok := retention.RuleDatabase(string(p.Name)); ok && !d.KeysOnly {
			changed = append(changed, db)
		}
	}
	for _, db := range changed {
		was, is := ownerOf(of, db), ownerOf(have, db)
		returns := is == "" && !d.KeysOnly && appDatabases(have, was) == nil // the restore creates the application again
		if was != is && !returns {
			return fmt.Errorf("database %d belongs to %s in the backup, but to %s on the server; nothing was restored.%s",
				db, cmp.Or(was, "no application"), cmp.Or(is, "no application"), adviseDatabases(of, have, used))
		}
		if was != is && slices.Contains(occupied, db) && !d.resumes(of, have, db) {
			return fmt.Errorf("database %d belongs to %s in the backup, but has other keys on the server; nothing was restored. "+
				"Empty it, or give the application other databases with cached app add %[2]s, and restore with --app %[2]s", db, was)
		}
	}
	return nil
}

// resumes reports whether the keys of a database come from an interrupted restore, which has created the database's
// rule but not yet its user.
func (d *Destination) resumes(of, have *backup.Shared, db int) bool {
	return (d.Replace || d.Missing) && slices.ContainsFunc(of.Prefixes, func(p backup.Prefix) bool {
		return string(p.Name) == retention.DatabaseRule(db) && slices.Contains(have.Prefixes, p)
	})
}

// adviseDatabases returns a sentence about the choice that restores as many keys as possible to their owners.
func adviseDatabases(of, have *backup.Shared, used []int) string {
	var items []string
	for _, db := range used {
		app := ownerOf(of, db)
		switch now := appDatabases(have, app); {
		case app == "" && ownerOf(have, db) == "":
			items = append(items, fmt.Sprint(db))
		case app != "" && len(now) == 2:
			items = append(items, fmt.Sprintf("%d:%d", db, now[slices.Index(appDatabases(of, app), db)]))
		}
	}
	if len(items) == 0 {
		return " To restore a database under another number, use --db SOURCE:TARGET"
	}
	return " To restore only the keys whose owner still exists, into its present databases, add --db " + strings.Join(items, ",")
}
