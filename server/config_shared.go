package server

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/script"
)

// sharedConfig is what all nodes of a cluster have in common beside the keys: settings, users,
// libraries and scripts. Each operation builds a change, and apply puts it in force: of a
// node that is alone at once, of a cluster when the meta group has committed it. Both say
// the same errors. An operation returns when its change is in force here.
type sharedConfig struct {
	srv        *Server
	replicated *replicatedConfig // the cluster's; nil: the node is alone

	mu sync.Mutex // serialises changes of a node that is alone
}

// change is what an operation asks all nodes for.
type change struct {
	settings  map[string]string // by name, as CONFIG SET had them
	replicas  int               // copies of each partition of a cluster; 0: as many as before
	users     map[string]string // rules as ACL LIST shows them, by name; "": the user is deleted
	libraries map[string]string // code, by name; "": the library is deleted
	scripts   map[string]string // text, by SHA1

	onlyLibraries bool // others are deleted
	noScripts     bool // all are forgotten, before new ones come

	by *session // asked for it, and gets its reply before it is closed; nil: nobody does
}

// apply puts in force what plan makes of the present state. In a cluster plan is called
// again if others were faster.
func (c *sharedConfig) apply(by *session, plan func() (change, error)) error {
	if c.replicated != nil {
		return c.replicated.apply(by, plan)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	ch, err := plan()
	if err != nil {
		return err
	}
	ch.by = by
	c.enact(&ch)
	return nil
}

// set is CONFIG SET. What is a node's own changes here alone.
func (c *sharedConfig) set(pairs []string, local bool) error {
	cfg := c.srv.config
	if c.replicated == nil {
		return cfg.Set(pairs, local)
	}
	if err := cfg.Check(pairs, local); err != nil {
		return err
	}
	var own []string
	shared := map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		if name := cfg.Shared(pairs[i]); name != "" {
			if !utf8.ValidString(pairs[i+1]) { // the metadata is stored as JSON
				return &config.SetError{Setting: name, Reason: "a cluster-wide setting must be valid UTF-8"}
			}
			shared[name] = cfg.ForAllReleases(name, cfg.Complete(name, pairs[i+1]))
		} else {
			own = append(own, pairs[i], pairs[i+1])
		}
	}
	if err := c.srv.checkSettingsUpgraded(shared); err != nil {
		return err
	}
	if len(own) > 0 {
		if err := cfg.Set(own, local); err != nil {
			return err
		}
	}
	if n, said := shared["replicas"]; said {
		delete(shared, "replicas")
		if err := c.setReplicas(n); err != nil {
			return err
		}
	}
	if len(shared) == 0 {
		return nil
	}
	return c.apply(nil, func() (change, error) { return change{settings: shared}, nil })
}

// setReplicas has the cluster keep so many copies of each partition. Its controller makes or
// drops them in the background.
func (c *sharedConfig) setReplicas(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil {
		return fmt.Errorf("replicas: %w", err) // CONFIG SET has checked it
	}
	return c.apply(nil, func() (change, error) { return change{replicas: n}, nil })
}

// newUsers are the default user alone, to try changes on.
func (c *sharedConfig) newUsers() *acl.Users {
	users := acl.New(c.srv.table)
	users.AllowChannels(c.srv.config.String("acl-pubsub-default") == "allchannels")
	return users
}

// setUser changes a user's rules, or makes the user.
func (c *sharedConfig) setUser(name string, rules []string) error {
	return c.apply(nil, func() (change, error) {
		trial := c.newUsers()
		if u := c.srv.users.Lookup(name); u != nil {
			_, _ = trial.Set(name, rulesOf(described(u))) // they are in force: there is no fault
		}
		if _, err := trial.Set(name, rules); err != nil {
			return change{}, errACL(err)
		}
		return change{users: map[string]string{name: described(trial.Lookup(name))}}, nil
	})
}

// deleteUsers returns how many of the names were users'.
func (c *sharedConfig) deleteUsers(by *session, names []string) (n int, err error) {
	err = c.apply(by, func() (change, error) {
		if slices.Contains(names, acl.DefaultName) {
			return change{}, errACL(acl.ErrDefault)
		}
		gone := map[string]string{}
		for _, name := range names {
			if c.srv.users.Lookup(name) != nil {
				gone[name] = ""
			}
		}
		n = len(gone)
		return change{users: gone}, nil
	})
	return n, err
}

// loadUsers puts the users of a file in the place of all.
func (c *sharedConfig) loadUsers(by *session, path string) error {
	return c.apply(by, func() (change, error) {
		read := c.newUsers()
		if _, err := read.Load(path, c.srv.encryption.Ring()); err != nil {
			return change{}, errACL(err)
		}
		users := map[string]string{}
		for _, u := range c.srv.users.List() {
			users[u.Name()] = ""
		}
		for _, u := range read.List() {
			users[u.Name()] = described(u)
		}
		return change{users: users}, nil
	})
}

func (c *sharedConfig) loadLibrary(code string, mode script.Mode) (name string, err error) {
	err = c.apply(nil, func() (change, error) {
		var err error
		name, err = c.srv.scripts.PlanOne(code, mode)
		return change{libraries: map[string]string{name: code}}, err
	})
	return name, err
}

func (c *sharedConfig) deleteLibrary(name string) error {
	return c.apply(nil, func() (change, error) {
		if !slices.ContainsFunc(c.srv.scripts.Libraries(), func(lib *script.Library) bool { return lib.Name == name }) {
			return change{}, errNoLibrary
		}
		return change{libraries: map[string]string{name: ""}}, nil
	})
}

// restoreLibraries adds libraries, all or none; flush deletes the others.
func (c *sharedConfig) restoreLibraries(codes []string, mode script.Mode, flush bool) error {
	return c.apply(nil, func() (change, error) {
		names, err := c.srv.scripts.Plan(codes, mode, flush)
		if err != nil {
			return change{}, err
		}
		ch := change{libraries: map[string]string{}, onlyLibraries: flush}
		for i, name := range names {
			ch.libraries[name] = codes[i]
		}
		return ch, nil
	})
}

func (c *sharedConfig) loadScript(body string) (sha string, err error) {
	loaded, err := c.srv.scripts.Load(body)
	if err != nil {
		return "", err
	}
	return loaded.SHA, c.apply(nil, func() (change, error) {
		return change{scripts: map[string]string{loaded.SHA: body}}, nil
	})
}

func (c *sharedConfig) flushScripts() error {
	return c.apply(nil, func() (change, error) { return change{noScripts: true}, nil })
}

// rulesOf are a user's rules as words that make them again, whatever there was before.
func rulesOf(text string) []string { return append([]string{"reset"}, strings.Split(text, " ")...) }

// described is a user's rules as one text.
func described(u *acl.User) string { return u.Rules().Describe() }
