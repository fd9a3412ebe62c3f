package server

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/activity"
)

func TestThePartsOfMemoryAddUpToWhatIsUsed(t *testing.T) {
	srv := start(t)
	c := dial(t, srv)
	for _, line := range []string{"SET a 1", "RPUSH l 1 2 3", "SET b 2 EX 100"} {
		c.do(line)
	}
	m, sum := srv.memoryParts(srv.usage()), int64(0)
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
	c.expect("CLIENT SETNAME <i>x", "OK", "CONFIG SET slowlog-log-slower-than 0", "OK")
	for range 10 {
		c.expect("SET page:1 v", "OK")
	}
	var now activity.Now
	if err := json.Unmarshal([]byte(c.text("NODE ACTIVITY")), &now); err != nil {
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
	c.expect("ACL SETUSER ops on >pw +node", "OK", "AUTH ops pw", "OK")
	now = activity.Now{}
	if err := json.Unmarshal([]byte(c.text("NODE ACTIVITY")), &now); err != nil {
		t.Fatal(err)
	}
	if len(now.Withheld) != 3 || len(now.Clients)+len(now.Slow)+len(now.HotKeys)+len(now.Prefixes) != 0 {
		t.Errorf("a user with no right but to NODE sees %+v", now)
	}
}

func TestTheHTTPPortShowsKeysToUsersWhoMayAskForThem(t *testing.T) {
	srv := start(t)
	c := dial(t, srv)
	c.expect("ACL SETUSER ops on >pw +hotkeys", "OK", "ACL SETUSER free on nopass +@all", "OK")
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
	c.expect("CONFIG SET requirepass secret", "OK")
	may(srv.RightsOfNobody(here, true), false, "a client that gave no password")
}

func TestAnEpisodeHasABeginningAndAnEnd(t *testing.T) {
	var s episode
	at := time.Unix(1000, 0)
	for _, x := range []struct {
		after        time.Duration
		counter      uint64
		began, ended bool
		n            uint64
	}{
		{0, 0, false, false, 0}, {1, 5, true, false, 5}, {2, 9, false, false, 9}, {40, 9, false, false, 9}, {50, 10, false, false, 10},
		{111, 10, false, true, 10}, {200, 10, false, false, 10}, {201, 12, true, false, 2}, {202, 1, false, false, 1}, {203, 2, false, false, 2},
	} {
		began, ended, n := s.look(at.Add(x.after*time.Second), x.counter)
		if began != x.began || ended != x.ended || n != x.n {
			t.Errorf("after %d s: began %t, ended %t, %d; want %+v", x.after, began, ended, n, x)
		}
	}
}

func TestEventsNameNodesAndLeaders(t *testing.T) {
	leaders := func(version uint64, nodes []cluster.NodeInfo, ids ...cluster.NodeID) *cluster.Topology {
		topology := &cluster.Topology{Version: version, Nodes: nodes}
		for _, id := range ids {
			topology.Partitions = append(topology.Partitions, cluster.Partition{Leader: id})
		}
		return topology
	}
	up := func(id cluster.NodeID) cluster.NodeInfo { return cluster.NodeInfo{ID: id, Incarnation: 1, Alive: true} }
	down := cluster.NodeInfo{ID: "n1", Incarnation: 1}
	first := leaders(1, []cluster.NodeInfo{up("n1"), up("n2")}, "n1", "n1", "n2")
	lost := leaders(2, []cluster.NodeInfo{down, up("n2")}, "", "n2", "n2")
	whole := leaders(3, []cluster.NodeInfo{up("n2"), up("n3")}, "n3", "n2", "n2")
	for _, c := range []struct {
		was, now *cluster.Topology
		want     []string
	}{
		{nil, first, nil},
		{first, first, nil},
		{first, lost, []string{"n1 is unreachable", "n2 took over 1 partition from n1"}},
		{lost, whole, []string{"n3 joined", "n1 left the cluster", "n3 became leader of 1 partition"}},
		{lost, first, []string{"n1 is reachable again", "n1 became leader of 1 partition", "n1 took over 1 partition from n2"}},
	} {
		var events activity.Events
		noteTopology(&events, time.Now(), c.was, c.now)
		var got []string
		for _, e := range events.List() {
			got = append(got, e.Text)
		}
		slices.Reverse(got)
		if !slices.Equal(got, c.want) {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}

func BenchmarkRecord(b *testing.B) {
	srv := start(b)
	srv.cron.paused.Store(true) // it records, too
	c := dial(b, srv)
	for _, line := range []string{"SET a 1", "GET a", "PING", "RPUSH l 1", "LPOP l", "HSET h f v", "HGET h f", "INCR n", "DEL n", "EXISTS a"} {
		c.do(line)
	}
	for b.Loop() {
		srv.record()
	}
}
