package acl

import (
	"errors"
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/command"
)

func TestUnsupportedNamesAreKeptAndGrantNothing(t *testing.T) {
	us := New(table(t))
	const rules = "-@all +get +arcount -ft.config|set +@search (resetchannels -@all +ts.add)"
	change, err := us.Set("u", strings.Fields("~* "+strings.Replace(rules, "arcount", "ARCOUNT", 1)))
	if err != nil {
		t.Fatal(err)
	}
	text := change.User.Rules().Describe()
	if !strings.HasSuffix(text, rules) {
		t.Errorf("the description is %q, want the suffix %q", text, rules)
	}
	again(t, us, text)
	if d := change.User.Rules().Check(0, us.table.Find("set"), words("SET k v")); !d.Denied() {
		t.Error("SET is allowed")
	}
}

func TestMisspelledUnsupportedNamesAreRejected(t *testing.T) {
	for _, rule := range []string{"+arcont", "-ft.serch", "+ft.config|nosuch", "+@arrays", "+array", "-@arcount", "+@@array", "+config|arcount"} {
		if _, err := New(table(t)).Set("u", []string{rule}); !errors.Is(err, ErrUnknown) {
			t.Errorf("%s: got %v, want %v", rule, err, ErrUnknown)
		}
	}
}

func TestSubcommandsThatAreArgumentsHereCanBeDenied(t *testing.T) {
	tab, err := command.NewTable([]command.Command{{Name: "HOTKEYS", Group: "server", Syntax: "[action]", Flags: command.Admin}})
	if err != nil {
		t.Fatal(err)
	}
	for rules, allowed := range map[string]bool{
		"~* &* +@all -hotkeys|start":          false,
		"+@all -hotkeys|stop":                 true,
		"+hotkeys|start -hotkeys|start":       false,
		"+@all -hotkeys|start +hotkeys|START": true,
		"+@all -hotkeys|start +@admin":        true,
		"+@admin -hotkeys|start":              false,
	} {
		us := New(tab)
		for _, name := range []string{"original", "reloaded"} {
			change, err := us.Set(name, strings.Fields(rules))
			if err != nil {
				t.Fatal(err)
			}
			r := change.User.Rules()
			if got := r.Unlimited() || !r.Check(0, tab.Find("hotkeys"), words("HOTKEYS Start")).Denied(); got != allowed {
				t.Errorf("%s: HOTKEYS START allowed = %v, want %v", rules, got, allowed)
			}
			rules = r.Describe()
		}
	}
}

func TestLogTruncatesLongNames(t *testing.T) {
	var l Log
	l.SetMax(1)
	long := strings.Repeat("k", 1<<20)
	l.Add(Entry{Reason: ByKey, Object: long, Username: long, Client: long})
	if e := l.Last(1)[0]; len(e.Object)+len(e.Username)+len(e.Client) != 3*maxText {
		t.Errorf("the entry keeps %d, %d and %d bytes, want %d each", len(e.Object), len(e.Username), len(e.Client), maxText)
	}
}
