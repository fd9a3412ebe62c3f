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
func ownerOf(s *backup.Shared, db int) string {
	for _, u := range usersOf(s) {
		if u.IsApplication() && slices.Contains(u.Databases, db) {
			return u.Name
		}
	}
	return ""
}

// checkOwners refuses a restore of all databases that would put an application's keys, rules or user into the databases of
// another, or where the application does not look for them. used lists the databases that have keys in the backup.
func (d *Destination) checkOwners(t *load.Target, of *backup.Shared, used []int) error {
	if d.Databases != nil || d.server.Cached == "" {
		return nil
	}
	have, err := readShared(t)
	if err != nil || !hasApplications(have) { // a user without BACKUP can restore only keys, and its own rules limit that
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
	}
	return nil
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
