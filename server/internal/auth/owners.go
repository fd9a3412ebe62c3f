package auth

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/server/acl"
)

// An application's user is the record of who owns its databases. The record must last until cached app remove has
// deleted their keys and rules, because other users could otherwise reach them.

// keepOwners amends a change that would release the databases of an application. A deleted user stays without
// passwords or permissions, and a user that is reset keeps its databases and its namespace.
func (a *Authority) keepOwners(change Change) Change {
	for _, u := range a.users.WithNamespace() {
		next, changed := change[u.Name()]
		if !changed || !a.isSoleOwner(u) {
			continue
		}

		own, _, _ := strings.Cut(next, " (") // further selectors
		if words := strings.Fields(own); slices.Contains(words, "namespace="+u.Name()) && slices.ContainsFunc(words, listsDatabases) {
			continue
		}

		d := u.Rules().Databases()
		trial := newUsers(a.config, a.table)
		rules := fmt.Sprintf("reset %s db=%d,%d namespace=%s", next, d.State, d.Cache, u.Name())
		_, _ = trial.Set(u.Name(), strings.Fields(rules)) // all of its parts have been validated
		change[u.Name()] = trial.Lookup(u.Name()).Rules().Describe()
	}
	return change
}

func listsDatabases(rule string) bool { return strings.HasPrefix(rule, "db=") }

// isSoleOwner reports whether u is an application that still has its rules, and no other one has the same databases.
func (a *Authority) isSoleOwner(u *acl.User) bool {
	d := u.Rules().Databases()
	shares := func(other *acl.User) bool {
		return other != u && isApplication(other) && other.Rules().Databases() == d
	}

	return isApplication(u) && a.hasRule(d.State) && !slices.ContainsFunc(a.users.WithNamespace(), shares)
}

func isApplication(u *acl.User) bool {
	return u.Rules().Namespace() == u.Name() && u.Rules().Databases() != namespace.Databases{}
}

// revokedOwners returns the applications that a change has left without any way to log in.
func revokedOwners(changes []acl.Change) (users []*acl.User) {
	for _, change := range changes {
		if rules := change.User.Rules(); isApplication(change.User) && !rules.Enabled() && !rules.HasPassword() {
			users = append(users, change.User)
		}
	}
	return users
}
