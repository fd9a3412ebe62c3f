package server

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/cachedserver/cached/server/activity"
)

func TestThePartsOfMemoryAddUpToWhatIsUsed(t *testing.T) {
	srv := start(t)
	c := dial(t, srv)
	for _, line := range []string{"SET a 1", "RPUSH l 1 2 3", "SET b 2 EX 100"} {
		c.Do(line)
	}
	m, sum := srv.Activity(func(string) bool { return false }).Memory, int64(0)
	for _, p := range m.Parts {
		if sum += p.Bytes; p.Bytes < 0 {
			t.Errorf("%s: %d bytes", p.Name, p.Bytes)
		}
	}
	if sum != m.Used || m.Keys != 3 {
		t.Errorf("the parts are %d bytes, and %d are used; %d keys", sum, m.Used, m.Keys)
	}
}

func TestActivityHasCommandsKeysAndClients(t *testing.T) {
	srv := start(t)
	c := dial(t, srv)
	c.Expect("CLIENT SETNAME <i>x", "OK", "CONFIG SET slowlog-log-slower-than 0", "OK")
	for range 10 {
		c.Expect("SET page:1 v", "OK")
	}
	var now activity.Now
	if err := json.Unmarshal([]byte(c.Text("NODE ACTIVITY")), &now); err != nil {
		t.Fatal(err)
	}
	if i := slices.IndexFunc(now.Commands, func(c activity.Command) bool { return c.Name == "set" }); i < 0 || now.Commands[i].PerSecond <= 0 {
		t.Errorf("commands %v", now.Commands)
	}
	if len(now.Clients) != 1 || now.Clients[0].Name != "<i>x" || len(now.Slow) < 10 || len(now.Withheld) != 0 {
		t.Errorf("clients %v, %d slow commands, withheld %v", now.Clients, len(now.Slow), now.Withheld)
	}
	if !slices.Equal(now.Slow[0].Args, []string{"SET", "page:1", "v"}) || now.Prefixes[0].Keys != 1 {
		t.Errorf("slow %v, prefixes %v", now.Slow[0], now.Prefixes)
	}
	c.Expect("ACL SETUSER ops on >pw +node", "OK", "AUTH ops pw", "OK")
	now = activity.Now{}
	if err := json.Unmarshal([]byte(c.Text("NODE ACTIVITY")), &now); err != nil {
		t.Fatal(err)
	}
	if len(now.Withheld) != 3 || len(now.Clients)+len(now.Slow)+len(now.HotKeys)+len(now.Prefixes) != 0 {
		t.Errorf("a user with no right but to NODE sees %+v", now)
	}
}

func TestTheHTTPPortShowsKeysToUsersWhoMayAskForThem(t *testing.T) {
	srv := start(t)
	c := dial(t, srv)
	c.Expect("ACL SETUSER ops on >pw +hotkeys", "OK", "ACL SETUSER free on nopass +@all", "OK")
	const here, away = "127.0.0.1:1", "10.0.0.1:1"
	may := func(rights func(string) bool, want bool, who string) {
		t.Helper()
		if rights("HOTKEYS") != want || rights("CLIENT LIST") && who == "ops" || rights("NOSUCH") {
			t.Errorf("%s: HOTKEYS %t, CLIENT LIST %t", who, rights("HOTKEYS"), rights("CLIENT LIST"))
		}
	}
	may(srv.RightsOf(away, "ops", "pw"), true, "ops")
	may(srv.RightsOf(here, "ops", "wrong"), false, "a wrong password")
	may(srv.RightsOf(here, "free", "any"), false, "a user without a password")
	may(srv.RightsOfNobody(here, true), true, "a client of this machine")
	may(srv.RightsOfNobody(here, false), false, "another site's page")
	may(srv.RightsOfNobody(away, true), false, "another machine")
	c.Expect("CONFIG SET requirepass secret", "OK")
	may(srv.RightsOfNobody(here, true), false, "a client that gave no password")
}

func BenchmarkRecord(b *testing.B) {
	srv := start(b)
	srv.cron.paused.Store(true) // it records, too
	c := dial(b, srv)
	for _, line := range []string{"SET a 1", "GET a", "PING", "RPUSH l 1", "LPOP l", "HSET h f v", "HGET h f", "INCR n", "DEL n", "EXISTS a"} {
		c.Do(line)
	}
	for b.Loop() {
		srv.recorder.Record()
	}
}
