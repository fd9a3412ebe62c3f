package acl

import (
	"errors"
	"strings"
	"testing"
)

func setRules(t *testing.T, us *Users, name, rules string) *Rules {
	t.Helper()
	change, err := us.Set(name, strings.Fields(rules))
	if err != nil {
		t.Fatal(err)
	}
	return change.User.Rules()
}

// Valkey 9.1 returns the same descriptions for its rules, except that it also writes alldbs.
func TestDatabaseRulesAreDescribed(t *testing.T) {
	for rules, want := range map[string]string{
		"db=2,1,1":                          "resetchannels db=1,2 -@all",
		"db=1 DB=+02":                       "resetchannels db=2 -@all",
		"resetdbs":                          "resetchannels resetdbs -@all",
		"db=1 alldbs":                       "resetchannels -@all",
		"db=1 namespace=a reset":            "resetchannels -@all",
		"db=1 (+get db=2)":                  "resetchannels db=1 -@all (resetchannels db=2 -@all +get)",
		"freedbs":                           "resetchannels freedbs -@all",
		"namespace=a NAMESPACE=shop":        "namespace=shop resetchannels -@all",
		"namespace=a resetnamespace":        "resetchannels -@all",
		"+" + setsEvents:                    "resetchannels -@all +" + setsEvents,
		"+" + setsEvents + " -config +auth": "resetchannels -@all -config +auth",
	} {
		us := New(table(t))
		got := setRules(t, us, "u", rules).Describe()
		if got != "off sanitize-payload "+want {
			t.Errorf("%s: described as %q, want the suffix %q", rules, got, want)
		}
		again(t, us, got)

		if old := strings.HasPrefix(want, "resetchannels -@all") && !strings.Contains(want, setsEvents); Isolates(got) == old {
			t.Errorf("Isolates(%q) = %v", got, old)
		}
	}
}

func TestInvalidDatabaseRulesAreRefused(t *testing.T) {
	for rule, want := range map[string]error{
		"db=": ErrSyntax, "db=1,": ErrSyntax, "db=,1": ErrSyntax, "db=1,,2": ErrSyntax, "db=a": ErrSyntax,
		"db=-1": ErrDatabaseRange, "db=2147483648": ErrDatabaseRange,
		"namespace=": ErrNamespace, "namespace=a/b": ErrNamespace, "namespace=Shop": ErrNamespace, "(namespace=a)": ErrSyntax,
		"+config|set|maxmemory": ErrSubFirstArg,
	} {
		if _, err := New(table(t)).Set("u", []string{rule}); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", rule, err, want)
		}
	}
}

func TestCallsAreCheckedAgainstDatabases(t *testing.T) {
	const limited = "+@all ~* &* db=2,3"
	for _, test := range []struct {
		rules string
		db    int
		call  string
		want  Reason
	}{
		{limited, 2, "GET k", Allowed},
		{limited, 0, "GET k", ByDatabase},
		{limited, 0, "DBSIZE", ByDatabase},
		{limited, 0, "FLUSHDB", ByDatabase},
		{limited, AnyDatabase, "GET k", Allowed},
		{limited, 0, "AUTH pw", Allowed},
		{limited, 0, "SPUBLISH c m", Allowed},
		{limited, 0, "SELECT 3", Allowed},
		{limited, 2, "SELECT 0", ByDatabase},
		{limited, 2, "FLUSHALL", ByDatabase},
		{limited, 2, "MOVE 1 3", Allowed},
		{limited, 2, "MOVE k 1", ByDatabase},
		{limited, 0, "MOVE k 2", ByDatabase},
		{limited, 2, "COPY DB 1", Allowed},
		{limited, 2, "COPY a b REPLACE db 3", Allowed},
		{limited, 2, "COPY a b DB 3 DB 1", ByDatabase},
		{limited, 0, "COPY a b DB 2", ByDatabase},
		{limited, 0, "SWAPDB 2 3", Allowed},
		{limited, 2, "SWAPDB 2 1", ByDatabase},
		{limited, 2, "SWAPDB 1 2", ByDatabase},
		{limited, 2, "PREFIX SETDB 3 POLICY noeviction", Allowed},
		{limited, 2, "PREFIX DELDB 1", ByDatabase},
		{limited, 2, "PREFIX DEL p", ByDatabase},
		{limited, 2, "INVALIDATETAG t", ByDatabase},
		{limited + " namespace=a", 2, "INVALIDATETAG t", Allowed},
		{limited + " namespace=a", 2, "MIRROR TAG t", ByDatabase},
		{limited, 2, "PUBLISH __keyevent@2__:expired k", Allowed},
		{limited, 2, "PUBLISH __keyevent@0__:expired k", ByDatabase},
		{"+@all ~* resetdbs", 0, "GET k", ByDatabase},
		{"db=2", 0, "GET k", ByDatabase},
		{"db=2 (db=0)", 0, "GET k", ByCommand},
		{"+@all ~* db=2 (+get ~* db=0)", 0, "GET k", Allowed},
		{"+@all ~* db=2 (+get ~* db=0)", 0, "DEL k", ByCommand},
		{"+" + setsEvents, 0, "CONFIG SET NOTIFY-keyspace-events Egx", Allowed},
		{"+" + setsEvents, 0, "CONFIG SET maxmemory 1", ByCommand},
		{"+" + setsEvents, 0, "CONFIG SET notify-keyspace-events Egx maxmemory 1", ByCommand},
		{"+" + setsEvents + " -config", 0, "CONFIG SET notify-keyspace-events Egx", ByCommand},
	} {
		us, args := New(table(t)), words(test.call)
		cmd, err := us.table.Resolve(args)
		if err != nil {
			t.Fatal(err)
		}
		r := setRules(t, us, "u", test.rules)
		if d := r.Check(test.db, cmd, args); d.Reason != test.want || r.Unlimited() {
			t.Errorf("%s: %s in database %d: %v, want %v", test.rules, test.call, test.db, d.Reason, test.want)
		}
		if n := testing.AllocsPerRun(10, func() { r.Check(test.db, cmd, args) }); n != 0 {
			t.Errorf("the check of %s allocates %v times", test.call, n)
		}
	}
}

func TestFreeDatabasesFollowTheUsersWithANamespace(t *testing.T) {
	us := New(table(t))
	app := setRules(t, us, "app", "~* +@all freedbs")
	expect := func(want string) {
		t.Helper()
		got := ""
		for db := range 5 {
			if app.MayUse(db) {
				got += string(rune('0' + db))
			}
		}
		if got != want {
			t.Errorf("app may use the databases %s, want %s", got, want)
		}
	}

	setRules(t, us, "shop", "db=2,3")
	expect("01234")
	setRules(t, us, "shop", "namespace=shop")
	expect("014")
	if _, err := us.Update(map[string]string{"shop": "", "blog": "off namespace=blog db=4"}); err != nil {
		t.Fatal(err)
	}
	expect("0123")
	if err := us.Declare([][]string{{"blog", "namespace=blog", "db=1"}}); err != nil {
		t.Fatal(err)
	}
	expect("0234")
}

func TestSelectorWithoutKeysRevealsNoDatabase(t *testing.T) {
	r := setRules(t, New(table(t)), "u", "+auth (~* +@all db=2)")
	if r.MayUse(0) || !r.MayUse(2) || r.Scope().All {
		t.Errorf("MayUse(0) = %v, MayUse(2) = %v, Scope = %+v", r.MayUse(0), r.MayUse(2), r.Scope())
	}
}
