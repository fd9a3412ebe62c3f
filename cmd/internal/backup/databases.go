package backup

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/backup"
	"github.com/cachedserver/cached/server/rdb"
)

// Choice limits a backup or a restore to some databases. The zero value chooses everything.
type Choice struct {
	Databases load.Databases
	App       string // an ACL user whose db= rule lists the databases; excludes Databases
}

func usersOf(s *backup.Shared) (users []load.User) {
	for _, line := range s.Users {
		users = append(users, load.ParseUser(string(line)))
	}
	return users
}

// appDatabases returns the databases of an application, or nil if there is no such application.
func appDatabases(s *backup.Shared, app string) []int {
	for _, u := range usersOf(s) {
		if u.Name == app {
			return u.Databases
		}
	}
	return nil
}

// choose resolves the choice, and removes the users, functions, rules and settings that belong to other databases.
func (s *Source) choose(m *Manifest) error {
	if s.App != "" {
		databases := appDatabases(&s.shared, s.App)
		if databases == nil {
			return fmt.Errorf("the server has no application %q. Run cached app list to see their names", s.App)
		}
		s.Databases = load.Same(databases)
	}
	m.App, m.Databases = s.App, s.Databases.Sources()
	m.CacheDatabases, _ = s.Databases.Split(s.shared.Retention.CacheDatabases)
	if s.Databases == nil {
		return nil
	}
	if last := slices.Max(m.Databases); s.shared.Databases > 0 && last >= s.shared.Databases {
		return fmt.Errorf("database %d does not exist, because the databases are numbered from 0 to %d", last, s.shared.Databases-1)
	}
	if len(m.CacheDatabases) == len(m.Databases) {
		return fmt.Errorf("the cache in %s cannot be backed up. To copy it, use cached migrate --scan", retention.NameDatabases(m.CacheDatabases))
	}

	s.shared.Retention.Policy = s.shared.RetentionWithRules().Policy
	s.shared.Settings, s.shared.Scripts = nil, nil
	s.shared.Users = slices.DeleteFunc(s.shared.Users, func(line backup.Text) bool {
		return !slices.ContainsFunc(load.ParseUser(string(line)).Databases, s.Databases.Has)
	})
	spaces := s.Databases.Namespaces(usersOf(&s.shared), usersOf(&s.shared))
	s.shared.Functions = slices.DeleteFunc(s.shared.Functions, func(code backup.Text) bool { return spaces.Libraries(string(code)) == nil })
	s.shared.Prefixes = slices.DeleteFunc(s.shared.Prefixes, func(p backup.Prefix) bool {
		db, ofDatabase := retention.RuleDatabase(string(p.Name))
		return ofDatabase && !s.Databases.Has(db)
	})
	return nil
}

// filtered returns the writer for a snapshot, which passes only the chosen databases to out. finish waits
// until out has received them all. It must be called, and can be called again.
func (s *Source) filtered(out io.Writer) (in io.Writer, finish func() error) {
	if s.Databases == nil {
		return out, func() error { return nil }
	}
	r, w := io.Pipe()
	done := make(chan struct{})
	var err error
	go func() {
		defer close(done)
		err = rdb.Filter(out, r, s.Databases.Has)
		r.CloseWithError(err)
	}()
	return w, func() error {
		w.Close()
		<-done
		return err
	}
}

// Choose returns the databases of the backup that a choice selects, with their own numbers unless c maps them.
// Without a choice, these are the databases for which the backup was taken.
func (b *Backup) Choose(c Choice) (load.Databases, error) {
	m := b.Manifest
	if c.App != "" {
		if err := b.readShared(); err != nil {
			return nil, err
		}
		databases := appDatabases(&b.Shared, c.App)
		if databases == nil {
			return nil, fmt.Errorf("the backup has no application %q", c.App)
		}
		return load.Same(databases), nil
	}
	if c.Databases == nil {
		return load.Same(m.Databases), nil
	}
	if _, others := load.Same(m.Databases).Split(c.Databases.Sources()); len(others) > 0 {
		return nil, fmt.Errorf("the backup covers only %s. To restore a database under another number, use --db SOURCE:TARGET", retention.NameDatabases(m.Databases))
	}
	return c.Databases, nil
}

func (b *Backup) readShared() error {
	i := slices.IndexFunc(b.Manifest.Files, func(f File) bool { return f.Name == sharedName })
	return b.checkShared(b.Manifest.Files[i])
}

// choose resolves the choice. An application is restored into the databases that it has now, because its
// old numbers may belong to another application.
func (d *Destination) choose(b *Backup, t *load.Target) (err error) {
	if d.Databases == nil {
		d.App = cmp.Or(d.App, b.Manifest.App)
	}
	if d.Databases, err = b.Choose(d.Choice); err != nil || d.App == "" {
		return err
	}

	have, err := readShared(t)
	if err != nil {
		return fmt.Errorf("cannot read the server's applications: %w. To choose the databases yourself, use --db", load.Reason(err))
	}
	oldState, oldCache := appLayout(&b.Shared, d.App)
	state, cache := appLayout(have, d.App)
	switch {
	case len(state)+len(cache) == 0:
		return fmt.Errorf("the server has no application %q. Create it with cached app add %s, or choose databases with --db", d.App, d.App)
	case len(state) < len(oldState) || len(oldState) == 0:
		return fmt.Errorf("the application %q has its state in databases %v of the backup, but in %v of the server. Choose the databases with --db SOURCE:TARGET", d.App, oldState, state)
	}

	d.Databases = load.Databases{}
	for _, kind := range [][2][]int{{oldState, state}, {oldCache, cache}} {
		// A database that the application still has keeps its number.
		free := slices.DeleteFunc(slices.Clone(kind[1]), func(db int) bool { return slices.Contains(kind[0], db) })
		for _, db := range kind[0] {
			if slices.Contains(kind[1], db) {
				d.Databases[db] = db
			} else if len(free) > 0 {
				d.Databases[db], free = free[0], free[1:]
			}
		}
	}
	return nil
}

// appLayout divides the databases of an application by their purpose.
func appLayout(s *backup.Shared, app string) (state, cache []int) {
	databases := appDatabases(s, app)
	settings := s.RetentionWithRules()
	for _, db := range databases {
		if settings.Caches(db, "") {
			cache = append(cache, db)
		} else {
			state = append(state, db)
		}
	}
	return state, cache
}
