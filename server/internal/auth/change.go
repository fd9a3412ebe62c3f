package auth

import (
	"slices"
	"strings"

	"github.com/cachedserver/cached/server/acl"
)

// Change maps user names to their new rules, in the form of ACL LIST. Empty rules delete the user.
type Change map[string]string

// Committer orders the changes to users and has every node Apply them.
type Committer interface {
	// ChangeUsers commits the change that plan returns, and waits until this node has applied it. It calls
	// plan again after a conflict. caller is the session that asked for the change, or nil.
	ChangeUsers(caller Session, plan func() (Change, error)) error
}

// setUser creates a user or adds rules to it.
func (a *Authority) setUser(to Committer, name string, rules []string) error {
	return to.ChangeUsers(nil, func() (Change, error) {
		trial := newUsers(a.config, a.table)
		if u := a.users.Lookup(name); u != nil {
			current := append([]string{"reset"}, strings.Split(u.Rules().Describe(), " ")...)
			_, _ = trial.Set(name, current) // rules that are in effect are valid
		}
		if _, err := trial.Set(name, rules); err != nil {
			return nil, errInvalidChange(err)
		}
		return a.keepOwners(Change{name: trial.Lookup(name).Rules().Describe()}), nil
	})
}

// deleteUsers deletes users and returns how many of them existed.
func (a *Authority) deleteUsers(to Committer, caller Session, names []string) (n int, err error) {
	err = to.ChangeUsers(caller, func() (Change, error) {
		if slices.Contains(names, acl.DefaultName) {
			return nil, errInvalidChange(acl.ErrDefault)
		}
		change := Change{}
		for _, name := range names {
			if a.users.Lookup(name) != nil {
				change[name] = ""
			}
		}
		n = len(change)
		return a.keepOwners(change), nil
	})
	return n, err
}

// loadFile replaces all users with those of an ACL file.
func (a *Authority) loadFile(to Committer, caller Session, path string) error {
	return to.ChangeUsers(caller, func() (Change, error) {
		loaded := newUsers(a.config, a.table)
		if _, err := loaded.Load(path, a.keys.Ring()); err != nil {
			return nil, errInvalidChange(err)
		}
		change := Change{}
		for _, u := range a.users.List() {
			change[u.Name()] = ""
		}
		for _, u := range loaded.List() {
			change[u.Name()] = u.Rules().Describe()
		}
		return a.keepOwners(change), nil
	})
}

// Reload reads the ACL file again, if there is one. After an error, it logs a warning and keeps the users.
func (a *Authority) Reload(to Committer) {
	if path := File(a.config); path != "" {
		if err := a.loadFile(to, nil, path); err != nil {
			a.logger.Warn("cannot reload the aclfile; keeping the current users", "file", path, "err", err)
		}
	}
}

// Apply makes a committed change on this node and enforces it on the open sessions. If the change
// deletes the user of caller, which may be nil, that session gets its reply before it is closed.
func (a *Authority) Apply(change Change, caller Session) {
	if len(change) == 0 {
		return
	}
	result, err := a.users.Update(change)
	if err != nil {
		a.logger.Error("ignoring an ACL change that this node cannot apply", "err", err)
	}
	a.disconnect(append(result.Gone, revokedOwners(result.Changed)...), caller)
	a.enforce(result.Changed, a.now().UnixMilli())
}
