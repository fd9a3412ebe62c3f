package retention

import (
	"strings"
	"testing"
)

func TestWarningsNameOnlyWeakerSettings(t *testing.T) {
	policy := func(name string, rules ...Rule) Settings {
		return Settings{Policy: name, AppendOnly: "yes", Rules: rules}
	}
	disk := func(appendOnly, fsync, snapshots string) Settings {
		return Settings{Policy: "noeviction", AppendOnly: appendOnly, Fsync: fsync, Snapshots: snapshots}
	}
	lru, jobs := policy("allkeys-lru"), Rule{Prefix: "job:", Policy: "noeviction"}
	cache := Rule{Prefix: DatabaseRule(1), Policy: "allkeys-lru"}
	unlimited := Settings{Policy: "allkeys-lru", Unlimited: true, AppendOnly: "yes"}
	diskless := policy("noeviction", cache, jobs)
	diskless.CacheDatabases = []int{1}
	for _, c := range []struct {
		source, target Settings
		copied, want   string
	}{
		{lru, policy("allkeys-adaptive"), "", ""},
		{lru, policy("noeviction"), "", ""},
		{policy("volatile-lru"), lru, "", "(maxmemory-policy allkeys-lru)"},
		{policy("noeviction"), policy("volatile-ttl"), "", "volatile-ttl"},
		{unlimited, lru, "", "can evict"},
		{policy("noeviction"), unlimited, "", ""},
		{policy("allkeys-lru", jobs), lru, "", `(prefix "job:")`},
		{policy("allkeys-lru", jobs), lru, "page:", ""},
		{policy("allkeys-lru", jobs), lru, "job:mail:", `(prefix "job:mail:")`},
		{policy("noeviction"), policy("allkeys-lru", jobs), "job:", ""},
		{policy("noeviction"), policy("allkeys-lru", jobs, Rule{Prefix: "job:a"}), "job:", `(prefix "job:a")`},
		{policy("noeviction"), policy("noeviction", cache), "", "(database 1)"},
		{policy("noeviction", cache), policy("noeviction", cache), "", ""},
		{lru, policy("noeviction", cache), "", ""},
		{policy("noeviction"), policy("noeviction", cache, jobs, Rule{Prefix: "job:a"}), "job:", ""},
		{policy("noeviction"), policy("noeviction", cache, Rule{Prefix: "job:"}), "job:", "(database 1)"},
		{policy("noeviction", cache, jobs), policy("noeviction", cache), "", "(database 1)"},
		{policy("allkeys-lru", Rule{Prefix: DatabaseRule(0), Policy: "noeviction"}), lru, "", "(database 0)"},
		{policy("noeviction", cache, jobs), diskless, "job:", "keeps database 1 as a cache"},
		{policy("noeviction", cache, jobs), diskless, "page:", ""},
		{diskless, policy("noeviction", cache), "", ""},
		{diskless, diskless, "", ""},
		{lru, diskless, "", ""},
		{disk("yes", "always", ""), disk("yes", "everysec", ""), "", "appendfsync everysec"},
		{disk("yes", "always", ""), disk("yes", "", ""), "", ""},
		{disk("yes", "no", ""), disk("no", "", Snapshots(true, false)), "", "source has appendonly yes"},
		{disk("no", "", Snapshots(true, false)), disk("no", "", Snapshots(true, true)), "", "only at shutdown"},
		{disk("no", "always", Snapshots(true, false)), disk("yes", "no", "never"), "", ""},
		{Settings{}, lru, "", "may have kept"},
		{Settings{}, policy("noeviction"), "", ""},
		{lru, Settings{}, "", "does not report"},
	} {
		got := strings.Join(Warnings(c.source, c.target, strings.Fields(c.copied)...), "\n")
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
