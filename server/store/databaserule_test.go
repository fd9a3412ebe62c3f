package store

import (
	"fmt"
	"slices"
	"testing"
)

// survivors evicts all that may be evicted, and returns the remaining keys of the given ones, as "database/key".
func survivors(t *testing.T, ks *Keyspace, db *DB, keys ...string) (left []string) {
	t.Helper()
	for ks.Evict(1000) {
	}
	if err := ks.check(); err != nil {
		t.Fatal(err)
	}

	for n := range db.Databases() {
		for _, key := range keys {
			if ks.Inspect(n, []byte(key), 1000).Exists {
				left = append(left, fmt.Sprintf("%d/%s", n, key))
			}
		}
	}
	return left
}

func TestPrefixRulesWithAPolicyWinOverADatabaseRule(t *testing.T) {
	ks, db, _ := opened(t, Options{Stripes: 2, Databases: 2, Policy: "noeviction"})
	keys := []string{"plain", "timed:1", "job:1", "job:timed:1", "page:1", "(db1)"}
	for n := range 2 {
		db.Select(n)
		for _, key := range keys {
			db.SetString([]byte(key), []byte("v"), 0)
		}
	}
	for _, p := range []Prefix{
		{Name: DatabaseRule(1), Policy: "allkeys-adaptive"},
		{Name: "timed:", TTL: 5}, {Name: "job:timed:", Level: "local"},
		{Name: "job:", Policy: "noeviction"}, {Name: "page:", Policy: "allkeys-lru"},
	} {
		setPrefix(t, db, p)
	}

	if ks.IsCache(0) || !ks.IsCache(1) || !slices.Equal(ks.ProtectingPrefixes(1), []string{"job:"}) {
		t.Errorf("IsCache: %v and %v, protected: %q", ks.IsCache(0), ks.IsCache(1), ks.ProtectingPrefixes(1))
	}
	if in := ks.Inspect(1, []byte("timed:1"), 1000); !in.Evictable || in.Rule.Name != "(db1)" {
		t.Errorf("a prefix with only a TTL: %+v", in)
	}
	if u := ks.PrefixUses()[0]; u.Name != "(db1)" || u.Keys != 3 {
		t.Errorf("the database rule counts %+v", u)
	}

	want := []string{"0/plain", "0/timed:1", "0/job:1", "0/job:timed:1", "0/(db1)", "1/job:1", "1/job:timed:1"}
	if got := survivors(t, ks, db, keys...); !slices.Equal(got, want) {
		t.Errorf("left %q, want %q", got, want)
	}
}

func TestDatabaseRulesStayWithTheirNumbersInASwap(t *testing.T) {
	ks, db, _ := opened(t, Options{Stripes: 2, Databases: 2, Policy: "noeviction"})
	setPrefix(t, db, Prefix{Name: DatabaseRule(1), Policy: "allkeys-adaptive"})
	for n, key := range []string{"a", "b"} {
		db.Select(n)
		db.SetString([]byte(key), []byte("v"), 0)
	}

	db.Swap(0, 1)
	if got := survivors(t, ks, db, "a", "b"); !slices.Equal(got, []string{"0/b"}) {
		t.Errorf("left %q", got)
	}
}

func TestACacheDatabaseTakesNoMoreMemoryPerKeyThanTheNodesPolicy(t *testing.T) {
	metadata := func(policy string, rules ...Prefix) int64 {
		ks, db, _ := opened(t, Options{Stripes: 1, Databases: 2, Policy: policy})
		for _, p := range rules {
			setPrefix(t, db, p)
		}
		db.Select(1)
		for i := range 20_000 {
			db.SetString(fmt.Appendf(nil, "k%d", i), []byte("v"), 0)
		}
		return ks.stripes[0].policyBytes()
	}

	plain, ruled := metadata("volatile-first"), metadata("noeviction", Prefix{Name: DatabaseRule(1), Policy: "allkeys-adaptive"})
	if ruled > plain {
		t.Errorf("the rule's policy takes %d bytes, the node's %d", ruled, plain)
	}

	// Index segments have handles too, and the last page is partly used.
	if perKey := float64(plain-metadata("allkeys-adaptive")) / 20_000; perKey > 4.15 {
		t.Errorf("the stamps take %.2f bytes per key, want 4", perKey)
	}
}

func TestOnlyADatabaseRuleRaisesTheLedgerVersion(t *testing.T) {
	ks, db, _ := opened(t, Options{Databases: 2})
	setPrefix(t, db, Prefix{Name: "a", Policy: "allkeys-lru"})
	if version := ks.LedgerState(0)[0]; version != ledgerPolicies {
		t.Errorf("version %d without a database rule", version)
	}

	setPrefix(t, db, Prefix{Name: DatabaseRule(1), Policy: "allkeys-lru"})
	state := ks.LedgerState(0)
	other, _, _ := opened(t, Options{Databases: 2})
	if err := other.AdoptLedger(state); err != nil || state[0] != ledgerDatabases || !other.IsCache(1) {
		t.Errorf("version %d, error %v, rules %+v", state[0], err, other.CurrentRules())
	}
}

func TestTheQuotaOfAProtectedDatabaseCoversEveryPrefix(t *testing.T) {
	ks, db, _ := opened(t, Options{Stripes: 2, Databases: 3, Policy: "noeviction"})
	keys := []string{"plain", "job:1", "page:1"}
	for _, p := range []Prefix{
		{Name: "job:", Policy: "noeviction"}, {Name: "page:", Policy: "allkeys-lru"},
		{Name: DatabaseRule(1), Policy: "noeviction"}, {Name: DatabaseRule(2), Policy: "allkeys-lru", Quota: 1000},
	} {
		setPrefix(t, db, p)
	}
	for n := range 3 {
		db.Select(n)
		for _, key := range keys {
			db.SetString([]byte(key), []byte("v"), 0)
		}
	}
	setPrefix(t, db, Prefix{Name: DatabaseRule(1), Policy: "noeviction", Quota: 1000})

	var quotas []string
	for n := range 3 {
		for _, key := range keys {
			if fit, name := ks.Fit(n, []byte(key), 990); fit != Fits {
				quotas = append(quotas, name+key)
			}
		}
	}
	if want := []string{"(db1)plain", "(db1)job:1", "(db1)page:1", "(db2)plain"}; !slices.Equal(quotas, want) {
		t.Errorf("limited %q, want %q", quotas, want)
	}
	if u := ks.PrefixUses()[0]; u.Bytes != ks.DatabaseUses()[1].Bytes || !ks.Protects(1, []byte("page:1")) {
		t.Errorf("the rule counts %+v of %+v", u, ks.DatabaseUses()[1])
	}
	want := []string{"0/plain", "0/job:1", "1/plain", "1/job:1", "1/page:1", "2/job:1"}
	if got := survivors(t, ks, db, keys...); !slices.Equal(got, want) {
		t.Errorf("left %q, want %q", got, want)
	}
}

func TestOnlyAChangedPolicyOfExistingKeysVisitsThem(t *testing.T) {
	ks, db, _ := opened(t, Options{Stripes: 1, Databases: 3, Policy: "noeviction"})
	s := &ks.stripes[0]
	setPrefix(t, db, Prefix{Name: DatabaseRule(1), Policy: "noeviction", Quota: 1000})
	db.Select(1)
	db.SetString([]byte("a"), []byte("v"), 0)

	for _, c := range []struct {
		rule   Prefix
		visits bool
	}{
		{Prefix{Name: DatabaseRule(2), Policy: "allkeys-adaptive"}, false},
		{Prefix{Name: DatabaseRule(1), Policy: "noeviction", Percent: 5}, false},
		{Prefix{Name: DatabaseRule(1), Policy: "allkeys-lru"}, true},
		{Prefix{Name: DatabaseRule(1), Policy: "allkeys-lru", Quota: 5000}, false},
	} {
		s.ledger.Load().setPrefix(c.rule)
		if got := s.reassigns(c.rule.Name); got != c.visits {
			t.Errorf("%+v visits the keys: %t", c.rule, got)
		}
		setPrefix(t, db, c.rule)
		if err := ks.check(); err != nil || ks.PrefixUses()[0].Keys != 1 {
			t.Errorf("after %+v: %+v, %v", c.rule, ks.PrefixUses(), err)
		}
	}
	db.Select(2)
	db.SetString([]byte("a"), []byte("v"), 0)
	if left := survivors(t, ks, db, "a"); len(left) > 0 {
		t.Errorf("left %q", left)
	}
}

func TestEvictableLookupsOmitProtectedKeysUnlessNothingIsEvictable(t *testing.T) {
	ks, db, _ := opened(t, Options{Stripes: 2, Databases: 2, Policy: "noeviction"})
	key := []byte("a")
	db.SetString(key, key, 0)
	db.Get(key)
	setPrefix(t, db, Prefix{Name: DatabaseRule(1), Policy: "allkeys-adaptive"})
	db.Get(key)
	db.GetNoTouch(key)
	db.Select(1)
	db.Get(key)

	if st := ks.Stats(); st.Hits != 3 || st.Misses != 1 || st.EvictableHits != 1 || st.EvictableMisses != 1 {
		t.Errorf("%+v", st)
	}
	if uses := ks.DatabaseUses(); uses[0].DBCounters != (DBCounters{Hits: 3}) || uses[1].DBCounters != (DBCounters{Misses: 1}) {
		t.Errorf("%+v", uses)
	}
}
