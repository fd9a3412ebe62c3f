package persistence

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/tests/internal/harness"
)

func TestRestoreMakesKeysEvictableOnlyWithReplace(t *testing.T) {
	t.Parallel()
	from, source := harness.StartCached(t)
	harness.Must(t, source, "SET", "job", "v")
	harness.Must(t, source, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
	harness.Must(t, source, "PREFIX", "SETDB", "1", "POLICY", "allkeys-lru")
	harness.Must(t, source, "PREFIX", "SET", "session:short:", "TTL", "5000") // it would hide the target's rule
	harness.Must(t, source, "PREFIX", "SET", "job:", "POLICY", "noeviction")
	dir := filepath.Join(t.TempDir(), "b")
	toolSays(t, true, "1 keys", "backup", dir, "--addr", from.Addr)

	to, target := harness.StartCached(t)
	harness.Must(t, target, "PREFIX", "SET", "session:", "POLICY", "noeviction")
	settings := func() string {
		return harness.Text(harness.Must(t, target, "PREFIX", "LIST")) + harness.Text(harness.Must(t, target, "CONFIG", "GET", "maxmemory-policy"))
	}
	for _, flags := range [][]string{nil, {"--missing"}} {
		out, ok := tool(t, nil, append([]string{"restore", dir, "--addr", to.Addr}, flags...)...)
		for _, command := range []string{"PREFIX SETDB 1 POLICY allkeys-lru", "PREFIX SET session:short: TTL 5000", "CONFIG SET maxmemory-policy allkeys-lru"} {
			if !ok || !strings.Contains(out, " -p "+to.Addr[strings.LastIndex(to.Addr, ":")+1:]+" "+command+"\n") {
				t.Errorf("restore %v does not print %q: %s", flags, command, out)
			}
		}
		if got := settings(); strings.Contains(got, "allkeys") || strings.Contains(got, "short") || !strings.Contains(got, "job:") {
			t.Errorf("after restore %v: %s", flags, got)
		}
	}

	toolSays(t, true, "1 keys restored", "restore", dir, "--addr", to.Addr, "--replace")
	if got := settings(); strings.Count(got, "allkeys-lru") != 2 || !strings.Contains(got, "short") {
		t.Errorf("after restore --replace: %s", got)
	}
}

// An application may have written to a new server before its data is restored.
func TestRestoreProtectsKeysOnAServerWithDefaultSettings(t *testing.T) {
	t.Parallel()
	from, source := harness.StartCached(t)
	harness.Must(t, source, "SET", "session", "v", "EX", "3600")
	harness.Must(t, source, "CONFIG", "SET", "maxmemory-policy", "noeviction")
	harness.Must(t, source, "PREFIX", "SETDB", "1", "POLICY", "allkeys-lru")
	harness.Must(t, source, "PREFIX", "SET", "[page]", "POLICY", "allkeys-lru")
	dir := filepath.Join(t.TempDir(), "b")
	toolSays(t, true, "1 keys", "backup", dir, "--addr", from.Addr)

	for _, c := range []struct{ db, list, withheld string }{{"0", "p", ""}, {"1", "jobs", "(db1)"}, {"2", "[page]jobs", "[page]"}} {
		to, target := harness.StartCached(t)
		harness.Must(t, target, "SELECT", c.db)
		harness.Must(t, target, "RPUSH", c.list, "job")
		toolSays(t, true, "1 keys restored", "restore", dir, "--addr", to.Addr, "--missing")

		rules := harness.Text(harness.Must(t, target, "PREFIX", "LIST"))
		for _, rule := range []string{"(db1)", "[page]"} {
			if strings.Contains(rules, rule) == (rule == c.withheld) {
				t.Errorf("with the list %s in database %s, the rules are %s", c.list, c.db, rules)
			}
		}
		harness.Must(t, target, "SELECT", "0")
		if policy := harness.Text(harness.Must(t, target, "CONFIG", "GET", "maxmemory-policy")); !strings.Contains(policy, "noeviction") {
			t.Errorf("with the list %s in database %s, the policy is %s", c.list, c.db, policy)
		}
	}
}

func TestRestoreIntoANewServerAddsRulesAndKeepsNoEviction(t *testing.T) {
	t.Parallel()
	from, source := harness.StartCached(t)
	harness.Must(t, source, "SET", "page:1", "v")
	harness.Must(t, source, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
	harness.Must(t, source, "PREFIX", "SET", "page:", "POLICY", "allkeys-lfu")
	dir := filepath.Join(t.TempDir(), "b")
	toolSays(t, true, "1 keys", "backup", dir, "--addr", from.Addr)

	to, target := harness.StartCached(t, "--maxmemory-policy", "noeviction")
	toolSays(t, true, "1 keys restored", "restore", dir, "--addr", to.Addr)
	got := harness.Text(harness.Must(t, target, "PREFIX", "LIST")) + harness.Text(harness.Must(t, target, "CONFIG", "GET", "maxmemory-policy"))
	if !strings.Contains(got, "allkeys-lfu") || !strings.Contains(got, "noeviction") {
		t.Errorf("the rules and the policy are %s", got)
	}
}
