package acl

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/pubsub"
)

// AnyDatabase stands for the selected database in a check that concerns no particular one.
const AnyDatabase = -1

// databases are the databases that a selector allows. The zero value allows all, as alldbs does.
type databases struct {
	limited  bool
	listed   []int        // by db=, in ascending order
	reserved *reservation // if set, freedbs applies instead of the list
}

// reservation holds the users with a namespace, and the databases that they list. The rule freedbs excludes those.
type reservation struct{ atomic.Pointer[reserved] }

type reserved struct {
	users     []*User // sorted by name
	databases []int   // in ascending order
}

// update derives the reservation from all users.
func (r *reservation) update(users map[string]*User) {
	var next reserved
	for _, u := range users { // order: sorted below
		if rules := u.Rules(); rules.namespace != "" {
			next.users = append(next.users, u)
			for _, s := range rules.selectors {
				next.databases = append(next.databases, s.databases.listed...)
			}
		}
	}
	slices.SortFunc(next.users, func(a, b *User) int { return strings.Compare(a.name, b.name) })
	slices.Sort(next.databases)
	r.Store(&next)
}

// WithNamespace returns the users that have a namespace. The caller must not change the list.
func (us *Users) WithNamespace() []*User { return us.reserved.Load().users }

// parseDatabases reads the list after "db=".
func parseDatabases(text string) (databases, error) {
	d := databases{limited: true}
	for word := range strings.SplitSeq(text, ",") {
		switch n, err := strconv.ParseInt(word, 10, 32); {
		case errors.Is(err, strconv.ErrSyntax):
			return d, ErrSyntax
		case err != nil || n < 0:
			return d, ErrDatabaseRange
		default:
			d.listed = append(d.listed, int(n))
		}
	}
	slices.Sort(d.listed)
	d.listed = slices.Compact(d.listed)
	return d, nil
}

func (d *databases) has(db int) bool {
	if d.reserved != nil {
		_, found := slices.BinarySearch(d.reserved.Load().databases, db)
		return !found
	}
	_, found := slices.BinarySearch(d.listed, db)
	return found || !d.limited
}

func (d *databases) all() bool {
	return !d.limited || d.reserved != nil && len(d.reserved.Load().databases) == 0
}

// String returns the rule, or "" for alldbs, which Redis does not know.
func (d *databases) String() string {
	switch {
	case !d.limited:
		return ""
	case d.reserved != nil:
		return "freedbs"
	case len(d.listed) == 0:
		return "resetdbs"
	}
	words := make([]string, len(d.listed))
	for i, db := range d.listed {
		words[i] = strconv.Itoa(db)
	}
	return "db=" + strings.Join(words, ",")
}

// acrossDatabases are the commands that reveal, change or interrupt the keys and requests of all databases. The name of
// a container includes its subcommands.
var acrossDatabases = setOf(
	"flushall prefix|del mirror|add mirror|del mirror|resync mirror|tag replicaof slaveof debug",
	"backup feed sync psync monitor trace hotkeys slowlog|get commandlog|get",
	"script|flush script|kill function|kill function|stats client|kill client|unblock",
)

// check returns the denial of a call in database db, if it needs another database. inNamespace reports whether the
// user has a namespace. own is needed for channels, whose names are still as the client has sent them.
func (d *databases) check(db int, cmd *command.Command, args [][]byte, inNamespace bool, own namespace.Databases) Denial {
	if d.all() {
		return Denial{}
	}

	parent := cmd.Parent()
	sharesTags := cmd.Is(command.DropsTags) && !inNamespace && d.reserved == nil
	if sharesTags || acrossDatabases[cmd.FullName()] || parent != nil && acrossDatabases[parent.FullName()] {
		return Denial{Reason: ByDatabase}
	}
	if db != AnyDatabase && usesSelected(cmd) && !d.has(db) {
		return Denial{Reason: ByDatabase}
	}
	if cmd.Channels == command.PublishTo {
		if named, isEvent := pubsub.EventDatabase(args[1]); isEvent && !d.has(own.Stored(named)) {
			return Denial{ByDatabase, 1}
		}
	}

	if cmd.Flags&(command.NamesDatabase|command.Agreed) != 0 {
		for i := 1; i < len(args); i++ {
			// The command itself refuses an invalid number.
			if n, ok := protocol.ParseInt(args[i]); ok && n >= 0 && namesDatabase(cmd, args, i) && !d.has(int(n)) {
				return Denial{ByDatabase, i}
			}
		}
	}
	return Denial{}
}

// usesSelected reports whether a command needs the selected database. All others, such as those of a client's
// handshake, also work while a connection is still in database 0.
func usesSelected(cmd *command.Command) bool {
	switch {
	case cmd.Is(command.Swaps), cmd.Is(command.PubSub):
		return false
	case cmd.Flags&(command.Read|command.Write) != 0, cmd.HasKeys():
		return true
	}
	return cmd.FullName() == "cluster|getkeysinslot" || cmd.FullName() == "cluster|countkeysinslot"
}

// namesDatabase reports whether argument i is the number of a database.
func namesDatabase(cmd *command.Command, args [][]byte, i int) bool {
	switch cmd.FullName() {
	case "select", "swapdb":
		return true
	case "move", "prefix|setdb", "prefix|deldb":
		return i == 2
	case "copy":
		return i > 3 && sameWord("DB", args[i-1])
	}
	return false
}

// Namespace returns the user's namespace, or "" if it has none.
func (r *Rules) Namespace() string { return r.namespace }

// Scope returns the namespaces that the user can reach.
func (r *Rules) Scope() namespace.Scope {
	all := r.unlimited || r.namespace == "" && r.anyDatabases(func(d *databases) bool { return !d.limited })
	return namespace.Scope{Name: r.namespace, All: all, Databases: r.Databases()}
}

// Databases returns the databases of a user that has a namespace and exactly two of them, and otherwise the zero value.
func (r *Rules) Databases() namespace.Databases {
	if listed := r.selectors[0].databases.listed; r.namespace != "" && len(listed) == 2 {
		return namespace.Databases{State: listed[0], Cache: listed[1]}
	}
	return namespace.Databases{}
}

// MayUse reports whether the user may learn of the keys in a database, for example from notifications.
func (r *Rules) MayUse(db int) bool {
	return r.unlimited || r.anyDatabases(func(d *databases) bool { return d.has(db) })
}

// MayUseAll reports whether MayUse is true for every database.
func (r *Rules) MayUseAll() bool { return r.anyDatabases((*databases).all) }

// anyDatabases reports whether the databases of some selector pass a test. Selectors without keys count only if all
// are like that, because a selector allows all databases by default.
func (r *Rules) anyDatabases(test func(*databases) bool) bool {
	hasKeys := func(s *selector) bool { return s.allKeys || len(s.keys) > 0 }
	keyed := slices.ContainsFunc(r.selectors, hasKeys)
	return slices.ContainsFunc(r.selectors, func(s *selector) bool { return hasKeys(s) == keyed && test(&s.databases) })
}

// OnlyProtects reports whether the user may use a call of PREFIX SET only to protect keys. A prefix rule applies to
// all databases, so any other change needs alldbs.
func (r *Rules) OnlyProtects(cmd *command.Command, args [][]byte) bool {
	return cmd.FullName() == "prefix|set" &&
		!slices.ContainsFunc(r.selectors, func(s *selector) bool { return !s.databases.limited && s.mayRun(cmd, args) })
}

// Isolates reports whether a result of Describe has a rule that nodes before protocol 14 cannot read.
func Isolates(description string) bool {
	return slices.ContainsFunc(strings.Fields(description), func(rule string) bool {
		rule = strings.Trim(rule, "()")
		return rule == "resetdbs" || rule == "freedbs" || rule == "+"+setsEvents ||
			strings.HasPrefix(rule, "db=") || strings.HasPrefix(rule, "namespace=")
	})
}
