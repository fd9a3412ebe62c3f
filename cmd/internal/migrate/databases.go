package migrate

// With Options.Databases, a migration shares both sides with other applications. Database numbers in this
// package are those of the source. They are translated only when a command is sent to the target.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/rdb"
)

// partial reports whether the migration covers only chosen databases.
func (m *migration) partial() bool { return m.Databases != nil }

// describeTarget names the part of the target that the migration may change.
func (m *migration) describeTarget() string {
	if m.partial() {
		return retention.NameDatabases(m.Databases.Targets()) + " of the target"
	}
	return "the target"
}

// mayLose reports whether the target may evict a key without making the migration fail. The caches of
// a shared target are normally full.
func (m *migration) mayLose(db int, key string) bool {
	return m.partial() && m.retention.Target.Caches(m.Databases.Target(db), key)
}

// chooseHome chooses the database of the marker, and prefers one that cannot evict it.
func (m *migration) chooseHome() {
	if chosen := m.Databases.Sources(); m.partial() {
		m.home = chosen[max(slices.IndexFunc(chosen, func(db int) bool { return !m.mayLose(db, markerKey) }), 0)]
	}
}

// checkSharedSource returns an error if a fence would also block the writers of databases that stay on the source.
func (a *attempt) checkSharedSource() error {
	if !a.partial() || a.foundFence || !a.blocksWrites(a.source) {
		return nil
	}
	others, err := a.source.otherDatabases()
	if err != nil || len(others) == 0 {
		return err
	}
	return sharedSourceError(others)
}

// sharedSourceError lists the databases that a fence must not block.
type sharedSourceError []int

func (e sharedSourceError) Error() string {
	return fmt.Sprintf("the source also has keys in %s, and a cutover would block all writes to the source. "+
		"Add these databases to --db, or pass --writers-stopped and stop only the writers of the chosen databases", retention.NameDatabases(e))
}

// otherDatabases returns the databases that have keys and are not chosen.
func (s *source) otherDatabases() ([]int, error) {
	counts, err := s.seed.keyspace() // a Redis Cluster has only one database
	_, others := s.chosen.Split(slices.Sorted(maps.Keys(counts)))
	return others, err
}

// databaseArguments returns the indexes of the arguments that are database numbers.
func databaseArguments(name string, args [][]byte) []int {
	switch {
	case len(args) < 3:
	case name == "SWAPDB":
		return []int{1, 2}
	case name == "MOVE":
		return []int{2}
	case name == "COPY":
		if i := optionIndex(args[:len(args)-1], 3, "DB"); i > 0 {
			return []int{i + 1}
		}
	}
	return nil
}

// renumber returns a command with the target's database numbers.
func renumber(d load.Databases, name string, args [][]byte) [][]byte {
	for _, i := range databaseArguments(name, args) {
		if db, ok := protocol.ParseInt(args[i]); ok {
			args = slices.Clone(args)
			args[i] = []byte(strconv.Itoa(d.Target(int(db))))
		}
	}
	return args
}

// reach reports whether a command can change the chosen databases, and whether it uses any others.
func (m *migration) reach(db int, args [][]byte) (chosen, others bool) {
	if !m.partial() {
		return true, false
	}
	name := strings.ToUpper(string(args[0]))
	switch {
	case name == "FLUSHALL" || name == "FUNCTION" || name == "INVALIDATETAG" || name == "MIRROR" && optionIndex(args[:min(2, len(args))], 1, "TAG") > 0:
		return true, false
	case name != "SWAPDB":
		chosen, others = m.Databases.Has(db), !m.Databases.Has(db)
	}
	for _, i := range databaseArguments(name, args) {
		n, _ := protocol.ParseInt(args[i])
		chosen, others = chosen || m.Databases.Has(int(n)), others || !m.Databases.Has(int(n))
	}
	return chosen, others
}

// addCrossing handles a command that moves data between a chosen database and another one.
func (r *replayer) addCrossing(db int, args [][]byte) error {
	key, ok := destination(strings.ToUpper(string(args[0])), db, args)
	if !ok {
		return fmt.Errorf("the source ran %s with a database that is not being migrated", args[0])
	}
	if r.a.Databases.Has(db) {
		key = dbKey{db, string(args[1])}
	}
	for _, w := range r.watches {
		w.note(args)
	}
	return r.a.markStale(key, "a command moved or copied it from or to a database that is not being migrated")
}

// readOwners records the applications that own the chosen databases, and the libraries that the target already has.
func (a *attempt) readOwners(libraries []string) error {
	a.foreignLibraries, a.ownLibraries = map[string]string{}, map[string]bool{}
	for _, code := range libraries {
		a.foreignLibraries[load.LibraryName(code)] = code
	}
	from, to, err := a.readUsers()
	a.spaces = a.Databases.Namespaces(from, to)
	return err
}

// readUsers returns the users of the sides that can have applications.
func (a *attempt) readUsers() (from, to []load.User, err error) {
	if a.source.cached {
		from, err = load.ReadUsers(a.source.seed.do)
	}
	if err == nil && a.target.isCached() {
		to, err = load.ReadUsers(a.target.do)
	}
	return from, to, err
}

// checkOwners refuses a migration of all databases if the target has an application that the source lacks. It would
// flush that application's databases, or fill them with other keys. It also refuses the reverse, which would leave
// an application without a login, and its keys open to other users.
func (a *attempt) checkOwners() error {
	if a.partial() || a.claimed || !a.target.isCached() {
		return nil
	}
	from, to, err := a.readUsers()
	for _, u := range slices.DeleteFunc(to, func(u load.User) bool { return !u.IsApplication() }) {
		if load.Owner(from, u.StateDB()) != u.Name || load.Owner(from, u.CacheDB()) != u.Name {
			return permanent("the application %s has %s of the target, and a migration of all databases would replace them. Choose the databases with --db, as in --db 0 or --db 0:%d",
				u.Name, retention.NameDatabases(u.Databases), u.StateDB())
		}
	}
	if err != nil {
		return err
	}

	for _, u := range slices.DeleteFunc(from, func(u load.User) bool { return !u.IsApplication() }) {
		if load.Owner(to, u.StateDB()) != u.Name {
			return permanent("the source has the application %s, but the target does not. First run cached app add %[1]s --db %d,%d on the target, or choose the databases with --db",
				u.Name, u.StateDB(), u.CacheDB())
		}
	}
	return nil
}

// addSharedFunction replays a FUNCTION command without changing the libraries of other applications.
func (r *replayer) addSharedFunction(subcommand string, args [][]byte) (err error) {
	var deleted, loaded []string
	switch last := string(args[len(args)-1]); subcommand {
	case "LOAD":
		loaded = []string{last}
	case "DELETE":
		deleted = r.a.spaces.LibraryNames(last)
	case "FLUSH":
		deleted = slices.Sorted(maps.Keys(r.a.ownLibraries))
	case "RESTORE":
		if loaded, err = rdb.Functions(args[min(2, len(args)-1)]); err != nil {
			return fmt.Errorf("cannot replay FUNCTION RESTORE: %w", err)
		}
		if strings.EqualFold(last, "FLUSH") {
			deleted = slices.Sorted(maps.Keys(r.a.ownLibraries))
		}
	}

	for _, name := range deleted {
		if r.a.ownLibraries[name] {
			delete(r.a.ownLibraries, name)
			err = cmp.Or(err, r.sendAlone(r.a.home, words("FUNCTION", "DELETE", name)))
		}
	}
	for _, code := range r.a.spaces.Libraries(loaded...) {
		err = cmp.Or(err, r.loadSharedLibrary(code))
	}
	return err
}

func (r *replayer) loadSharedLibrary(code string) error {
	name := load.LibraryName(code)
	switch old, exists := r.a.foreignLibraries[name]; {
	case !exists:
		err := r.sendAlone(r.a.home, words("FUNCTION", "LOAD", "REPLACE", code))
		r.a.ownLibraries[name] = err == nil
		return err
	case old == code:
	case !r.a.SkipUnsupported:
		return permanent("the target has a different function library with the name %q. Delete one of them, or use --skip-unsupported to keep the target's library", name)
	default:
		r.a.printf("Skipping function library %q: the target has a different one.", name)
	}
	return nil
}

// librariesMatch compares the sorted code of the libraries of both sides.
func (m *migration) librariesMatch(source, target []string) bool {
	if !m.partial() {
		return slices.Equal(source, target)
	}
	return !slices.ContainsFunc(m.spaces.Libraries(source...), func(code string) bool {
		return m.foreignLibraries[load.LibraryName(code)] == "" && !slices.Contains(target, code)
	})
}
