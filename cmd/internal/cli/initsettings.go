package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/cachedserver/cached/cmd/internal/profile"
	"github.com/cachedserver/cached/cmd/internal/provision"
	"github.com/cachedserver/cached/server/config"
)

// readClusterSettings implements provision.Options.ReadCluster.
func readClusterSettings(p profile.Profile) (peers []provision.Settings, warnings []string, err error) {
	t := &target{tls: p.TLS}
	if err := t.useProfile(p); err != nil {
		return nil, nil, err
	}
	a, err := t.dial()
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return nil, nil, provision.ErrUnreachable
	} else if err != nil {
		return nil, nil, err
	}
	defer a.close()
	all, err := a.configNodes(nil)
	if err != nil {
		return nil, nil, err
	}
	defer all.close()
	rules, rulesErr := a.evictRules()
	for _, n := range all.nodes {
		if n.conn == nil {
			warnings = append(warnings, fmt.Sprintf("the settings of %s were not read: %v", n.name, n.err))
			continue
		}
		s, err := n.inheritableSettings()
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", n.name, err)
		}
		if rulesErr == nil { // without a leader, the node's settings are the best guess
			updateEvictChoice(s, rules.choice())
		}
		peers = append(peers, s)
	}
	if len(peers) == 0 {
		return nil, nil, provision.ErrUnreachable
	}
	return peers, warnings, nil
}

// updateEvictChoice replaces evict and evict-db, which describe the first start, with the present choice.
// It adds neither to a node that lacks both, because they would change its defaults.
func updateEvictChoice(s provision.Settings, c evictChoice) {
	if config.Evict(s.Get("evict")).With(config.EvictDB(s.Get("evict-db"))).Defaults() == nil {
		return
	}

	delete(s, "evict")
	delete(s, "evict-db")
	if c.databases != "" {
		s.Set("evict-db", string(c.databases))
	}
	if c.prefixes != "" || c.databases == "" {
		s.Set("evict", string(cmp.Or(c.prefixes, config.EvictNone)))
	}
}

// inheritableSettings returns the node's users and explicit settings, including saved changes that wait for a restart.
func (n *configNode) inheritableSettings() (provision.Settings, error) {
	var list origins
	if err := cmp.Or(n.err, n.conn.view(&list, "NODE", "CONFIG")); err != nil {
		return nil, err
	}
	s, known := provision.Settings{}, config.New()
	for _, o := range list {
		value := cmp.Or(o.Written, o.Value)
		pending := slices.IndexFunc(n.restart.Changes, func(d config.Drift) bool { return d.Name == o.Name })
		if pending >= 0 && o.From != "CONFIG SET" {
			value, o.From = n.restart.Changes[pending].Next, n.restart.Changes[pending].From
		}
		// "a command" marks a derived value, such as a maxclients that the host's file limit has lowered.
		if o.From == "default" || o.From == "a command" || o.Name == "user" || o.Name == "include" {
			continue
		}
		if known.Secret(o.Name) {
			r, err := n.conn.ask("CONFIG", "GET", o.Name)
			if err != nil || len(r.Elems) != 2 {
				return nil, cmp.Or(err, fmt.Errorf("CONFIG GET did not return %s", o.Name))
			}
			value = string(r.Elems[1].Str)
		}
		if value != "" || o.Default != "" {
			s.Set(o.Name, value)
		}
	}
	users, err := n.conn.ask("ACL", "LIST")
	for _, line := range users.Elems {
		s["user"] += string(line.Str) + "\n"
	}
	return s, err
}
