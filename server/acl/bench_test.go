package acl

import (
	"fmt"
	"strings"
	"testing"
)

// The look that every command costs, and the check of a user with few rules.
func BenchmarkCheck(b *testing.B) {
	us := New(table(b))
	args := words("GET app:session:1234567890")
	cmd, err := us.table.Resolve(args)
	if err != nil {
		b.Fatal(err)
	}
	for _, bench := range []struct{ name, rules string }{
		{"unlimited", "+@all ~* &*"},
		{"one pattern", "+@all ~app:*"},
		{"four patterns", "+@read ~a:* ~b:* ~c:* ~app:*"},
		{"two selectors", "+@write ~a:* (+@read %R~app:*)"},
	} {
		change, err := us.Set("u", append([]string{"reset"}, strings.Fields(bench.rules)...))
		if err != nil {
			b.Fatal(err)
		}
		u := change.User
		b.Run(bench.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if r := u.Rules(); !r.Unlimited() && r.Check(0, cmd, args).Denied() {
					b.Fatal("refused")
				}
			}
		})
	}
}

// BenchmarkVeryManyRules: time in proportion to their number.
func BenchmarkVeryManyRules(b *testing.B) {
	us := New(table(b))
	for _, form := range []string{"~key:%d", "&news:%d", "#%064x", "+get|arg%d"} {
		rules := []string{"resetchannels"}
		for i := range 100_000 {
			rules = append(rules, fmt.Sprintf(form, i))
		}
		b.Run(form, func(b *testing.B) {
			for b.Loop() {
				if _, err := us.Set("many", rules); err != nil {
					b.Fatal(err)
				}
				if _, err := us.Set("many", []string{"reset"}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// TestRulesGivenAgainAreOne gives each kind of rule twice, in one call and in two, with
// others and resets between.
func TestRulesGivenAgainAreOne(t *testing.T) {
	us := New(table(t))
	d := strings.Repeat("a", 64)
	set := func(rules string) {
		t.Helper()
		if _, err := us.Set("u", strings.Fields(rules)); err != nil {
			t.Fatal(err)
		}
	}
	both := "%R~k:1 ~k:2 %W~k:1 &c1 &c2 &c1 #" + d + " #" + d + " +get|a +get|b +GET|A"
	set("resetchannels " + both)
	set(both)
	once := us.Lookup("u").Rules()
	r := once.Selectors()[0]
	if r.Keys != "~k:1 ~k:2" || r.Channels != "&c1 &c2" || len(once.Passwords()) != 1 || strings.Count(r.Commands, "get|") != 2 {
		t.Errorf("%+v, %d passwords", r, len(once.Passwords()))
	}
	set("resetkeys resetchannels resetpass -get ~k:2 &c2 +get|b")
	set("~k:1 &c1 +get|a #" + d)
	r = us.Lookup("u").Rules().Selectors()[0]
	if r.Keys != "~k:2 ~k:1" || r.Channels != "&c2 &c1" || strings.Count(r.Commands, "get|") != 2 {
		t.Errorf("after resets: %+v", r)
	}
	if was := once.Selectors()[0]; was.Keys != "~k:1 ~k:2" || strings.Count(was.Commands, "get|") != 2 {
		t.Errorf("rules that were replaced have changed: %+v", was)
	}
}
