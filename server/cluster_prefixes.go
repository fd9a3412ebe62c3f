package server

import (
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/server/store"
)

// What is said of prefixes is agreed upon before the partitions are told, so that those
// that are made again, or had no leader, hear of it as well: see shard.SetRules.

// changesSharedConfig tells whether nodes have to agree upon a command before it is run. That takes a
// while, so a worker runs it.
func (s *session) changesSharedConfig(cmd *command.Command) bool {
	return cmd.Is(command.Agreed) && s.srv.log.MayBlock()
}

// replicateConfig has the nodes agree upon a command that was handed to a worker; false: they did
// not, which is answered.
func (s *session) replicateConfig(c *engine.Call) bool {
	if !s.changesSharedConfig(c.Cmd) {
		return true
	}
	err := s.srv.shared.replicated.setPrefix(c.Args)
	if err != nil {
		c.Out.Error(err)
	}
	return err == nil
}

// mostDropped is of how many prefixes that were dropped the cluster knows so.
const mostDropped = 2 * store.MaxPrefixes

func (r *replicatedConfig) setPrefix(args [][]byte) error {
	said, governed, err := saidBy(args)
	if err != nil {
		return err
	}
	if !r.srv.shards.Up() {
		return errNobodyDecides
	}
	if r.srv.Node().Feature() < meta.FeaturePrefixes {
		if governed {
			return errOlderNodes
		}
		return nil // the partitions alone keep it
	}
	name := url.QueryEscape(string(args[2]))
	return r.propose(func(s *meta.State) (meta.Command, error) {
		if s.Prefixes[name] == said {
			return meta.Command{}, nil
		}
		return changePrefix(s, name, said)
	})
}

// changePrefix has something be said of a prefix.
func changePrefix(s *meta.State, name, said string) (meta.Command, error) {
	cmd := meta.Command{Kind: meta.SetPrefixes, Names: map[string]string{name: said}}
	var there, dropped []string
	for other, was := range s.Prefixes { // order: sorted below
		switch {
		case other == name:
		case was == command.PrefixDropped:
			dropped = append(dropped, other)
		default:
			there = append(there, other)
		}
	}
	if said != command.PrefixDropped && len(there) >= store.MaxPrefixes {
		return meta.Command{}, command.ErrPrefixes
	}
	slices.Sort(dropped)
	cmd.Forget = dropped[:max(0, len(dropped)-mostDropped)]
	return cmd, nil
}

// saidBy is what PREFIX SET or DEL says; governed: of a quota or a policy.
func saidBy(args [][]byte) (said string, governed bool, err error) {
	if argv.Is(args[1], command.PrefixDropped) {
		return command.PrefixDropped, false, nil
	}
	p, err := command.ReadPrefix(args)
	if err != nil {
		return "", false, err
	}
	return command.SaidOf(&p), p.Governed(), nil
}

// adoptPrefixes has the leaders of partitions tell them what holds.
func (r *replicatedConfig) adoptPrefixes(s *meta.State) {
	if s.Feature < meta.FeaturePrefixes {
		return
	}
	rules := make([]shard.Rule, 0, len(s.Prefixes))
	for name, said := range s.Prefixes { // order: sorted below
		if plain, err := url.QueryUnescape(name); err == nil && said != "" {
			rules = append(rules, shard.Rule{Prefix: plain, Said: said})
		}
	}
	slices.SortFunc(rules, func(x, y shard.Rule) int { return strings.Compare(x.Prefix, y.Prefix) })
	r.srv.shards.SetRules(rules)
}

// unknownRules has the cluster learn what was said while its nodes were of an older release.
func (r *replicatedConfig) unknownRules(rules []shard.Rule) {
	if r.learning.Swap(true) {
		return
	}
	r.srv.shards.Begin(func() {
		defer r.learning.Store(false)
		err := r.propose(func(s *meta.State) (meta.Command, error) {
			cmd := meta.Command{Kind: meta.SetPrefixes, Names: map[string]string{}, Was: map[string]string{}}
			for _, r := range rules {
				if name := url.QueryEscape(r.Prefix); s.Prefixes[name] == "" {
					cmd.Names[name], cmd.Was[name] = r.Said, ""
				}
			}
			return cmd, nil
		})
		if err != nil && !errors.Is(err, errNobodyDecides) {
			r.srv.logger.Warn("cannot save this node's prefix rules in the cluster metadata yet", "err", err)
		}
	})
}
