package monitoring

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func timelineOf(srv *server.Server) []activity.Event {
	return srv.Activity(func(command string) bool { return command == "NODE EVENTS" }).Events
}

func eventsWith(events []activity.Event, text string) []activity.Event {
	return slices.DeleteFunc(slices.Clone(events), func(e activity.Event) bool { return !strings.Contains(e.Text, text) })
}

func oneEvent(t *testing.T, events []activity.Event, text string) activity.Event {
	t.Helper()
	found := eventsWith(events, text)
	if len(found) != 1 {
		t.Fatalf("%d events have %q: %+v", len(found), text, events)
	}
	return found[0]
}

func TestEveryNodeHasTheTimelineOfTheCluster(t *testing.T) {
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		c.Start(3)
		w := harness.DialWire(t, c.Nodes[0].Addr())
		time.Sleep(5 * time.Second)
		started := timelineOf(c.Nodes[0])
		for i := range 30 {
			harness.Expect(t, w, fmt.Sprintf("SET k%d v", i), "OK")
			time.Sleep(time.Second)
		}
		if quiet := timelineOf(c.Nodes[0]); !slices.Equal(quiet, started) || len(eventsWith(quiet, "failover")) > 0 {
			t.Fatalf("a healthy cluster has the events %+v, and began with %+v", quiet, started)
		}

		harness.Expect(t, w, "ACL SETUSER deployer on >hunter2 ~* +@all", "OK", "AUTH deployer hunter2", "OK",
			"CONFIG SET maxmemory-policy volatile-lru", "OK", "CONFIG SET masterauth hunter2", "OK", "PREFIX SET job: QUOTA 1mb", "OK")
		w.Do(t, "RM 0 MATCH k* COUNT 4096")
		w.Do(t, "FLUSHALL NONSENSE")
		harness.Expect(t, w, "FLUSHALL", "OK")
		for _, line := range []string{"WATCH a", "SET a 1", "MULTI", "FLUSHALL", "EXEC", "MULTI", "SELECT 2", "FLUSHDB", "SELECT 0", "EXEC"} {
			w.Do(t, line) // the first transaction aborts
		}
		for i := range 12 { // most run on another node
			w.DoArgs(t, "EVAL", "redis.call('SET', KEYS[1], 1) return redis.call('FLUSHDB')", "1", fmt.Sprint("k", i))
		}
		time.Sleep(3 * time.Second)

		dead := string(c.Nodes[0].Node().ID())
		c.Nodes[0].Node().Close()
		c.Nodes = c.Nodes[1:]
		c.Await("the failover", func() bool { return len(eventsWith(timelineOf(c.Nodes[0]), dead+" is unreachable")) > 0 })
		time.Sleep(5 * time.Second)
		newcomer := c.Add("--join", c.BusAddr(0))
		c.Await("equal timelines", func() bool { return slices.Equal(timelineOf(newcomer), timelineOf(c.Nodes[0])) })

		events := timelineOf(newcomer)
		oneEvent(t, events, "failover from leader "+dead)
		oneEvent(t, events, "failover from")
		oneEvent(t, events, dead+" started")
		if unnamed := eventsWith(events, "this node"); len(unnamed) > 0 {
			t.Errorf("events do not name their node: %+v", unnamed)
		}
		oneEvent(t, events, dead+" is unreachable")
		client := oneEvent(t, events, "FLUSHALL").Client
		for _, text := range []string{
			`maxmemory-policy from "noeviction" to "volatile-lru"`, "changed masterauth", "PREFIX SET", "RM deleted keys",
			"FLUSHALL of all databases", "FLUSHDB of database 2 in a transaction", "FLUSHDB of database 0 in a script (12 times",
		} {
			if e := oneEvent(t, events, text); e.User != "deployer" || e.Client != client || strings.HasPrefix(client, "cluster") {
				t.Errorf("event %+v does not name deployer at %s", e, client)
			}
		}
		if all := fmt.Sprint(events); strings.Contains(all, "hunter2") {
			t.Errorf("the events have a password: %s", all)
		}
	})
}

func TestAStandaloneNodeKeepsItsTimelineAcrossARestart(t *testing.T) {
	t.Parallel()
	flags := harness.AOFFlags(t.TempDir(), "--enable-debug-command", "yes")
	p, c := harness.Restart(t, flags...)
	read := func() (events []activity.Event) {
		if err := json.Unmarshal([]byte(harness.Text(harness.Must(t, c, "NODE", "EVENTS"))), &events); err != nil {
			t.Fatal(err)
		}
		return events
	}
	harness.Must(t, c, "FLUSHALL")
	harness.Must(t, c, "DEBUG", "SLEEP", "0.15")
	harness.Must(t, c, "CONFIG", "SET", "min-replicas-to-write", "1")
	_, _ = c.Do("SET", "k", "v") // the event proves the refusal
	for end := time.Now().Add(time.Minute); len(eventsWith(read(), "NOREPLICAS")) == 0 && time.Now().Before(end); {
		time.Sleep(20 * time.Millisecond)
	}
	if err := p.Stop(time.Minute); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(p.Log(), "FLUSHALL of all databases") {
		t.Errorf("the log lacks the FLUSHALL: %s", p.Log())
	}
	_, c = harness.Restart(t, flags...)
	for _, text := range []string{"FLUSHALL of all databases", "slow command DEBUG SLEEP", "changed min-replicas-to-write", "refused with NOREPLICAS"} {
		oneEvent(t, read(), text)
	}

	harness.Must(t, c, "ACL", "SETUSER", "viewer", "on", ">pw", "+node|activity")
	harness.Must(t, c, "AUTH", "viewer", "pw")
	if now := harness.Text(harness.Must(t, c, "NODE", "ACTIVITY")); !strings.Contains(now, "refused with NOREPLICAS") ||
		strings.Contains(now, "FLUSHALL of") || strings.Contains(now, `"user":`) || strings.Contains(now, `"client":`) {
		t.Errorf("a user who may not run NODE EVENTS sees %s", now)
	}
}

func TestTheTimelineNamesTheClientsThatHarmData(t *testing.T) {
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		c.Start(3)
		admin := harness.DialWire(t, c.Nodes[0].Addr())
		as := func(user string) *harness.Wire {
			harness.Expect(t, admin, "ACL SETUSER "+user+" on nopass ~* +@all", "OK")
			time.Sleep(time.Second)
			w := harness.DialWire(t, c.Nodes[1].Addr())
			harness.Expect(t, w, "AUTH "+user+" x", "OK")
			return w
		}
		const keys = 1500
		fill := func() {
			admin.Each(t, keys, "SET session:%d v")
			time.Sleep(2 * time.Second)
		}

		// A consumer deletes as many keys as the jobs below, but a producer replaces them.
		consumer := as("consumer")
		for range 5 {
			admin.Each(t, 500, "SET job:%d v")
			consumer.Each(t, 500, "DEL job:%d")
			time.Sleep(500 * time.Millisecond)
		}

		for user, command := range map[string]string{"unlinks": "UNLINK session:%d", "expires": "EXPIREAT session:%d 946684000"} {
			fill()
			as(user).Each(t, keys, command)
			time.Sleep(3 * time.Second)
		}
		fill()
		each := as("each")
		for i := range keys { // these run on all leaders
			each.DoArgs(t, "EVAL", "return redis.call('DEL', KEYS[1])", "1", fmt.Sprint("session:", i))
		}
		time.Sleep(3 * time.Second)

		// These clients run while other keys vanish.
		misses, locks := as("misses"), as("locks")
		admin.Each(t, keys, "SET brief:%d v PX 2500")
		for range 40 {
			misses.Each(t, 100, "DEL absent:%d")
			locks.Each(t, 100, "SET lock:%d v NX")
			locks.Each(t, 100, "DEL lock:%d")
			time.Sleep(100 * time.Millisecond)
		}

		fill()
		transaction := as("transaction")
		transaction.Do(t, "MULTI")
		transaction.Each(t, keys, "DEL session:%d")
		transaction.Do(t, "SET cleaned 1")
		transaction.Do(t, "EXEC")
		time.Sleep(3 * time.Second)

		fill()
		as("scripts").DoArgs(t, "EVAL", "for _, key in ipairs(redis.call('KEYS', 'sess*')) do redis.call('DEL', key) end", "0")
		time.Sleep(3 * time.Second)

		const payload = "\x00\xc0\n\t\x00\xbem\x06\x89Z(\x00\n" // of the number 10
		if reply := as("restores").DoArgs(t, "RESTORE", "k", "0", payload, "REPLACE"); reply != "OK" {
			t.Fatal(reply)
		}
		harness.Expect(t, as("harmless"), "CLIENT UNPAUSE", "OK", "CLIENT PAUSE 0", "OK")
		as("resumes")
		resumes := harness.DialWire(t, c.Nodes[0].Addr())
		harness.Expect(t, resumes, "AUTH resumes x", "OK")
		pauses := as("pauses")
		harness.Expect(t, pauses, "MULTI", "OK", "CLIENT PAUSE 10000 WRITE", "QUEUED")
		pauses.Do(t, "EXEC") // this pauses only one node
		harness.Expect(t, resumes, "CLIENT UNPAUSE", "OK")
		time.Sleep(3 * time.Second)

		events := timelineOf(c.Nodes[2])
		for text, want := range map[string]string{"deleted many keys": "each expires scripts transaction unlinks", "a restore replaced": "restores", "CLIENT PAUSE": "pauses", "CLIENT UNPAUSE": "resumes"} {
			var users []string
			for _, e := range eventsWith(events, text) {
				if e.Client != "" {
					users = append(users, e.User)
				}
			}
			slices.Sort(users)
			if strings.Join(users, " ") != want {
				t.Errorf("%q names %q, want %q", text, users, want)
			}
		}
	})
}
