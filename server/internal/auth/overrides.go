package auth

import (
	"cmp"
	"maps"
	"slices"

	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/config"
)

// Overrides compares the users that cfg defines with those in effect. stored holds the users in the
// cluster metadata. It returns an error if a node could not start with the users of cfg.
func (a *Authority) Overrides(cfg *config.Config, stored Change) ([]config.Override, error) {
	configured, err := configuredUsers(cfg, a.table, a.keys.Ring())
	if err != nil {
		return nil, err
	}
	return a.overrides(cfg, rulesByName(configured), stored), nil
}

// StartupOverrides is like Overrides for the users that the node loaded at startup. It reads no file.
func (a *Authority) StartupOverrides(stored Change) []config.Override {
	return a.overrides(a.config, a.configured, stored)
}

func rulesByName(users *acl.Users) map[string]*acl.Rules {
	rules := map[string]*acl.Rules{}
	for _, u := range users.List() {
		rules[u.Name()] = u.Rules()
	}
	return rules
}

func (a *Authority) overrides(cfg *config.Config, configured map[string]*acl.Rules, stored Change) (list []config.Override) {
	places, file := cfg.UserPlaces(), File(cfg)
	for _, name := range slices.Sorted(maps.Keys(configured)) {
		o := config.Override{Setting: "user", User: name, Where: cmp.Or(file, places[name]), By: config.ByMemory}
		if file != "" {
			o.Setting = "aclfile"
		}
		if _, ok := stored[o.User]; ok {
			o.By = config.ByCluster
		}
		if o.Differs = difference(configured[name], a.users.Lookup(o.User)); o.Differs != "" && o.Where != "" {
			list = append(list, o)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(stored)) { // removing a line does not delete a stored user
		isApplication := slices.Contains(a.users.WithNamespace(), a.users.Lookup(name)) // the cluster is its only record
		if stored[name] != "" && configured[name] == nil && !isApplication && (file != "" || len(places) > 0) {
			list = append(list, config.Override{Setting: "user", User: name, By: config.ByCluster, Routine: true})
		}
	}
	// A requirepass that differs from the current one is reported as a setting. With a disabled default
	// user, requirepass still authenticates the nodes to each other.
	password, rules := cfg.String("requirepass"), a.defaultUser.Rules()
	if password != "" && password == a.config.String("requirepass") && rules.Enabled() && (rules.NoPassword() || !rules.Opens([]byte(password))) {
		list = append(list, cfg.PasswordOverride())
	}
	return list
}

// difference describes how a user in effect, which may be nil, differs from its configured rules, or returns "".
func difference(configured *acl.Rules, user *acl.User) string {
	if user == nil {
		return "does not exist"
	}
	passwords := func(r *acl.Rules) []string { return slices.Sorted(slices.Values(r.Passwords())) }
	switch rules := user.Rules(); {
	case rules.NoPassword() != configured.NoPassword() || !slices.Equal(passwords(rules), passwords(configured)):
		return "has different passwords"
	case rules.Enabled() != configured.Enabled() || rules.Namespace() != configured.Namespace() || !slices.Equal(rules.Selectors(), configured.Selectors()):
		return "has different permissions"
	}
	return ""
}
