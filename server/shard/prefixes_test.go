package shard_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/shard/replica"
)

// keysOf are a key in each partition, beginning with a prefix.
func keysOf(prefix string) (keys [parts]string) {
	for i, left := 0, parts; left > 0; i++ {
		key := fmt.Sprint(prefix, i)
		if p := layout.New(parts).Of([]byte(key)); keys[p] == "" {
			keys[p] = key
			left--
		}
	}
	return keys
}

// renew has a partition begin anew under its next epoch, with a leader; kept: from what
// is left of it.
func (f *fake) renew(p int, kept bool) {
	f.mu.Lock()
	lead := f.leads[p]
	f.mu.Unlock()
	f.orphan(p)
	for _, n := range f.nodes {
		if !kept {
			n.log.Drop(p)
		}
	}
	f.mu.Lock()
	f.epochs[p]++
	f.mu.Unlock()
	f.move(p, lead)
}

// TestARecreatedPartitionHasItsPrefixes: nobody has told it, and the first fill takes what
// they say.
func TestARecreatedPartitionHasItsPrefixes(t *testing.T) {
	f := newFake(t, 3, 0)
	c := f.client(1)
	c.do("PREFIX SET key TTL 1000 LEVEL bounded 500")
	c.do("PREFIX SET gone TTL 7")
	rules := []replica.Rule{{Prefix: "gone", Said: "DEL"}, {Prefix: "key", Said: "SET TTL 1000 LEVEL bounded 500"}, {Prefix: "more", Said: "SET QUOTA 25% POLICY allkeys-lru"}}
	for _, n := range f.nodes {
		n.log.SetRules(rules)
	}
	for p, key := range keysOf("key") {
		f.renew(p, p%2 == 0)
		if got := c.do("LEASEFILL", key, "*", "VALUE", "v"); got != ":1" {
			t.Fatalf("partition %d: %s", p, got)
		}
		if got := c.do("PTTL", key); !strings.HasPrefix(got, ":") || got == ":-1" {
			t.Errorf("partition %d: the first fill has no TTL: %s", p, got)
		}
		for _, n := range f.nodes {
			until(t, fmt.Sprintf("partition %d on %s has both", p, n.id), func() bool {
				said := n.ks.PrefixesIn(p)
				return len(said) == 2 && said[0].Name == "key" && said[1].Name == "more"
			})
		}
	}
}

// TestPartitionsGetMissingPrefixRules: also without a new leader, and they report rules that nobody knows.
func TestPartitionsGetMissingPrefixRules(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	f := newFake(t, 2, 0)
	f.client(0).do("PREFIX SET b TTL 2")
	for _, n := range f.nodes {
		n.log.SetRules([]replica.Rule{{Prefix: "a", Said: "SET TTL 1"}})
	}
	until(t, "all have heard of the rule", func() bool {
		for p := range parts {
			for _, n := range f.nodes {
				if all := n.ks.PrefixesIn(p); len(all) != 2 || all[0].TTL != 1 {
					return false
				}
			}
		}
		return true
	})
	for _, n := range f.nodes {
		if r := *n.shown.Load(); len(r) != 1 || r[0] != (replica.Rule{Prefix: "b", Said: "SET TTL 2"}) {
			t.Errorf("%s showed as unknown: %v", n.id, r)
		}
	}
}

// TestInvalidationsOutliveARecreatedPartition: a partition goes on from what was left of
// it: tags are kept, numbers go on, and tokens are void.
func TestInvalidationsOutliveARecreatedPartition(t *testing.T) {
	f := newFake(t, 3, 0)
	c := f.client(0)
	keys := keysOf("k")
	for _, key := range keys {
		c.do("LEASEFILL", key, "*", "VALUE", "old", "TAGS", "1", "one")
		c.do("LEASEFILL", key+"{"+key+"}", "*", "VALUE", "old", "TAGS", "1", "two")
	}
	c.do("INVALIDATETAG one")
	token := strings.Fields(c.do("LEASE", keys[0]))[4]
	for p := range parts {
		f.renew(p, true)
		c.do("SET", "written{"+keys[p]+"}", "in the new life")
	}
	c.do("INVALIDATETAG two")
	for p, key := range keys {
		if got := c.do("GET", key); got != "$-1" {
			t.Errorf("partition %d: what was invalidated before is back: %s", p, got)
		}
		if got := c.do("GET", key+"{"+key+"}"); got != "$-1" {
			t.Errorf("partition %d: what is invalidated now stays: %s", p, got)
		}
	}
	if got := c.do("LEASEFILL", keys[0], token, "VALUE", "late"); got != ":0" {
		t.Errorf("a token of the life before: %s", got)
	}
}
