package sharedconfig

import (
	"errors"
	"net/url"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

const evictRetryInterval = 100 * time.Millisecond

// AddEvictRules commits a rule for each prefix in the evict setting, in the background. It retries until the node closes.
func (r *Replicated) AddEvictRules() {
	if len(r.o.Config.Evict().Prefixes()) == 0 {
		return
	}
	r.cluster.Shards.Go(func() {
		if err := r.commitEvictRules(); errors.Is(err, command.ErrPrefixes) {
			r.o.Logger.Warn("cannot add a rule for every prefix in the evict setting", "err", err)
		} else if err != nil {
			time.Sleep(evictRetryInterval)
			r.AddEvictRules()
		}
	})
}

// commitEvictRules skips prefixes that have a rule or a tombstone, so that a restart does not undo PREFIX SET or PREFIX DEL.
func (r *Replicated) commitEvictRules() error {
	evict := r.o.Config.Evict()
	rule := command.SaidOf(&store.Prefix{Policy: "allkeys-adaptive", Percent: evict.Quota()})
	for _, prefix := range evict.Prefixes() {
		name := url.QueryEscape(prefix)
		err := r.Propose(func(s *meta.State) (meta.Command, error) {
			if s.Prefixes[name] != "" {
				return meta.Command{}, nil
			}
			if s.Feature < meta.FeaturePrefixes || s.Importing() {
				return meta.Command{}, errNoLeader
			}
			cmd, err := prefixCommand(s, name, rule)
			cmd.Was = map[string]string{name: ""}
			return cmd, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
