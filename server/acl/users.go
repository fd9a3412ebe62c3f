package acl

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/server/command"
)

// DefaultName is the user of clients that did not name one. It is always there.
const DefaultName = "default"

// Errors of changes that are not about one rule.
var (
	ErrName    = errors.New("Usernames can't contain spaces or null characters")
	ErrDefault = errors.New("The 'default' user cannot be removed")
)

// User is one user. Sessions hold it; what it may do changes under them.
type User struct {
	name  string
	rules atomic.Pointer[Rules]
}

// Name is the user's name.
func (u *User) Name() string { return u.name }

// Rules are the user's rights as they are now.
func (u *User) Rules() *Rules { return u.rules.Load() }

// Users are all users. Reading takes no lock; changes come one after another.
type Users struct {
	table       *command.Table
	allChannels atomic.Bool // what new users may hear: acl-pubsub-default

	mu       sync.Mutex                       // serialises changes
	set      atomic.Pointer[map[string]*User] // the map never changes once it is here
	reserved reservation                      // derived from set

	requirepass atomic.Pointer[string] // see SetDefaultPassword; nil: none
}

// New returns the default user alone, who may do everything without a password.
func New(table *command.Table) *Users {
	us := &Users{table: table}
	us.publish(map[string]*User{DefaultName: us.fresh(DefaultName, us.unlimited())})
	return us
}

// unlimited are the rules of the default user at first.
func (us *Users) unlimited() *Rules {
	ch := us.changer(us.blank())
	for _, rule := range []string{"+@all", "~*", "&*", "on", "nopass"} {
		if err := ch.apply(rule); err != nil {
			panic(err) // they are right
		}
	}
	return ch.to.seal()
}

func (us *Users) fresh(name string, r *Rules) *User {
	u := &User{name: name}
	u.rules.Store(r)
	return u
}

func (us *Users) blank() *Rules { return newRules(us.table, us.allChannels.Load()) }

func (us *Users) changer(to *Rules) changer {
	return changer{us.table, us.allChannels.Load(), &us.reserved, to}
}

// AllowChannels sets whether users that are new, or reset, may use every channel.
func (us *Users) AllowChannels(on bool) { us.allChannels.Store(on) }

// Lookup finds a user; nil if there is none of that name.
func (us *Users) Lookup(name string) *User { return (*us.set.Load())[name] }

// Default is the default user.
func (us *Users) Default() *User { return us.Lookup(DefaultName) }

// List are all users, by name.
func (us *Users) List() []*User {
	set := *us.set.Load()
	list := make([]*User, 0, len(set))
	for _, name := range slices.Sorted(maps.Keys(set)) {
		list = append(list, set[name])
	}
	return list
}

// Change tells what a change of one user replaced.
type Change struct {
	User   *User
	Before *Rules // nil: the user is new
}

// Set applies rules, all or none, to a user, who is made if there is none.
func (us *Users) Set(name string, words []string) (Change, error) {
	if !plain(name) {
		return Change{}, ErrName
	}
	us.mu.Lock()
	defer us.mu.Unlock()
	u := us.Lookup(name)
	r := us.blank()
	if u != nil {
		r = u.Rules().clone()
	}
	if err := us.changer(r).applyAll(words); err != nil {
		return Change{}, err
	}
	if u == nil {
		u = us.fresh(name, r.seal())
		us.put(u)
		return Change{User: u}, nil
	}
	before := u.rules.Swap(r.seal())
	us.put(u)
	return Change{u, before}, nil
}

// applyAll reads selectors that were given as several words, too.
func (ch changer) applyAll(words []string) error {
	rules, bad := joinSelectors(words)
	if bad != "" {
		return fmt.Errorf("Unmatched parenthesis in acl selector starting at '%s'.", bad)
	}
	for _, rule := range rules {
		if err := ch.apply(rule); err != nil {
			return fmt.Errorf("Error in ACL SETUSER modifier '%s': %w", rule, err)
		}
	}
	return nil
}

// publish puts a set of users into effect. The caller holds mu.
func (us *Users) publish(set map[string]*User) {
	us.reserved.update(set)
	us.set.Store(&set)
}

// put adds a user, or records that its rules have changed. Called with mu held.
func (us *Users) put(u *User) {
	set := maps.Clone(*us.set.Load())
	set[u.name] = u
	us.publish(set)
}

// strip takes all rights from users that are gone.
func (us *Users) strip(gone []*User) {
	for _, u := range gone {
		u.rules.Store(newRules(us.table, false))
	}
}

// SetDefaultPassword makes the default user's password that of requirepass; ""
// lets it come without one.
func (us *Users) SetDefaultPassword(password string) {
	us.mu.Lock()
	defer us.mu.Unlock()
	us.requirepass.Store(&password)
	u := us.Default()
	u.rules.Store(us.withRequirepass(u.Rules()))
}

// withRequirepass returns a copy of the default user's rules whose only password is requirepass, if there is one.
func (us *Users) withRequirepass(rules *Rules) *Rules {
	r := rules.clone()
	r.passwords, r.nopass = nil, true
	if password := us.requirepass.Load(); password != nil && *password != "" {
		r.nopass = false
		_ = r.password('>', *password) // adding one cannot fail
	}
	return r.seal()
}

// replace puts the users of a file in place of all. The default user, and those
// that the file names again, stay the same User, so that their sessions go on.
func (us *Users) replace(read map[string]*Rules) (changed []Change, gone []*User) {
	us.mu.Lock()
	defer us.mu.Unlock()
	old, set := *us.set.Load(), make(map[string]*User, len(read))
	for name, r := range read {
		u := old[name]
		if u == nil {
			set[name] = us.fresh(name, r)
			continue
		}
		set[name] = u
		changed = append(changed, Change{u, u.rules.Swap(r)})
	}
	for name, u := range old {
		if set[name] == nil {
			gone = append(gone, u)
		}
	}
	us.publish(set)
	us.strip(gone)
	return changed, gone
}
