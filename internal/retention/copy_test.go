package retention

import (
	"strings"
	"testing"
)

func TestCopyWarnsOnlyAboutKeysThatChange(t *testing.T) {
	keeps, lru, volatile := Settings{Policy: "noeviction"}, Settings{Policy: "allkeys-lru"}, Settings{Policy: "volatile-lru"}
	shared := Settings{Policy: "noeviction", CacheDatabases: []int{1}, Rules: []Rule{{Prefix: "page:", Policy: Adaptive}}}
	for _, c := range []struct {
		source, target Settings
		key            Key
		want           string
		evictable      bool
	}{
		{keeps, shared, Key{Name: "session"}, "", false},
		{keeps, shared, Key{From: 1, To: 2}, "", false},
		{keeps, shared, Key{To: 1}, "keeps database 1 as a cache", true},
		{keeps, shared, Key{To: 2, Name: "page:1"}, `source keeps (prefix "page:" in database 2)`, true},
		{lru, shared, Key{To: 1}, "", true},
		{lru, shared, Key{Name: "page:1"}, "", true},
		{lru, shared, Key{To: 2}, "never evicts keys that the source can evict (database 2)", false},
		{lru, Settings{Policy: "noeviction", Unlimited: true}, Key{}, "", false},
		{volatile, shared, Key{}, "", false},
		{volatile, shared, Key{HasTTL: true}, "never evicts", false},
		{keeps, Settings{Policy: ValuesOnly}, Key{}, "", false},
		{keeps, Settings{Policy: ValuesOnly}, Key{IsString: true}, "can evict", true},
		{keeps, Settings{Policy: ValuesOnly}, Key{IsString: true, IsInteger: true}, "", false},
		{keeps, Settings{Policy: ValuesOnly}, Key{IsString: true, IsInteger: true, HasTTL: true}, "can evict", true},
		{lru, Settings{Policy: ValuesOnly}, Key{IsString: true, IsInteger: true}, "never evicts", false},
		{Settings{}, lru, Key{}, "may have kept", true},
		{Settings{}, shared, Key{}, "", false},
		{lru, Settings{}, Key{}, "", true},
	} {
		var got []string
		copied := &Copy{Source: c.source, Target: c.target, Warn: func(text string) { got = append(got, text) }}
		copied.See(c.key)
		copied.See(c.key)
		if len(got) != min(len(c.want), 1) || !strings.Contains(strings.Join(got, ""), c.want) || copied.Evictable() != c.evictable {
			t.Errorf("%+v: got %q, evictable %t", c, got, copied.Evictable())
		}
	}
}

func TestACacheDatabaseNeedsNoDiskWarning(t *testing.T) {
	source, target := Settings{AppendOnly: "yes"}, Settings{AppendOnly: "no", CacheDatabases: []int{1}}
	if DiskWarning(source, target, []int{1}) != "" || DiskWarning(source, target, []int{0, 1}) == "" || DiskWarning(source, target, nil) == "" {
		t.Error("want a warning only if a durable database is chosen")
	}
}
