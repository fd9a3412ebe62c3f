package clustered

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/tests/internal/commandgen"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// leasePair is a connection to the leader of a hash tag's partition, and one to a follower, node 1.
type leasePair struct {
	t                *testing.T
	c                *testcluster.InProcess
	tag              string
	leader, follower *harness.Wire
	counter          *harness.Wire
}

// read sends a command to the follower, and reports whether a read lease served it.
func (p leasePair) read(line string) (reply string, leased bool) {
	served := func() (n int) {
		_, rest, _ := strings.Cut(p.counter.Do(p.t, "INFO cluster"), "cached_cluster_lease_reads_total:")
		if _, err := fmt.Sscan(rest, &n); err != nil {
			p.t.Fatal(err)
		}
		return n
	}
	before := served()
	reply = p.follower.Do(p.t, strings.ReplaceAll(line, "$", p.tag))
	return reply, served() > before
}

// awaitLocal repeats a read until the follower serves it. Every reply must be right.
func (p leasePair) awaitLocal(line, want string) {
	p.t.Helper()
	p.c.Await(line+" under a read lease", func() bool {
		got, leased := p.read(line)
		if want != "..." && got != strings.ReplaceAll(want, "$", p.tag) {
			p.t.Fatalf("%s: %s, want %s", line, got, want)
		}
		return leased
	})
}

func (p leasePair) write(line string) {
	p.t.Helper()
	if got := p.leader.Do(p.t, strings.ReplaceAll(line, "$", p.tag)); strings.HasPrefix(got, "(error)") {
		p.t.Fatalf("%s: %s", line, got)
	}
}

func TestReadLeases(t *testing.T) {
	suite.Extended(t)
	if suite.RunsAlone(t) {
		return
	}
	c := &testcluster.InProcess{T: t, Options: server.Options{Heartbeat: 2 * time.Second}}
	c.Start(3)
	for _, part := range []struct {
		name string
		run  func(*testing.T, leasePair)
	}{
		{"FollowersServeReads", followersServeReads},
		{"FollowersSeeEveryKindOfWrite", followersSeeEveryKindOfWrite},
		{"TrackingClientsKeepWhatFollowersServe", trackingClientsKeepWhatFollowersServe},
		{"MissesArePublishedOnce", missesArePublishedOnce},
		{"LeasesCanBeTurnedOff", leasesCanBeTurnedOff},
	} {
		t.Run(part.name, func(t *testing.T) {
			c.T = t
			dial := func(i int) *harness.Wire { return harness.DialWire(t, c.Nodes[i].Addr()) }
			p := leasePair{t: t, c: c, tag: keyLedBy(c, 0, "lease"), leader: dial(0), follower: dial(1), counter: dial(1)}
			p.write("FLUSHALL")
			part.run(t, p)
		})
		c.T = t
	}
	checkGuarantees(t, c, keyLedBy(c, 0, "a"), keyLedBy(c, 1, "b"), keyLedBy(c, 2, "c"))
}

func followersServeReads(t *testing.T, p leasePair) {
	own, far := keyLedBy(p.c, 1, "own"), keyLedBy(p.c, 2, "far")
	for _, line := range []string{"SET $a 1 EX 1000", "HSET $h f v", "SET " + own + " 2", "SET " + far + " 3", "SADD $s x", "SADD " + far + "s x"} {
		p.write(line)
	}
	p.awaitLocal("GET $a", `"1"`)
	p.awaitLocal("HGET $h f", `"v"`)
	p.awaitLocal("MGET $a $none", "1) \"1\"\n2) (nil)")
	p.awaitLocal("MGET $a "+own+" "+far, "1) \"1\"\n2) \"2\"\n3) \"3\"")
	p.awaitLocal("SINTER $s "+far+"s", `1) "x"`)
	for _, line := range []string{"TTL $a", "OBJECT IDLETIME $a", "HSCAN $h 0", "TOUCH $a"} {
		if _, leased := p.read(line); leased {
			t.Errorf("a follower served %s", line)
		}
	}
	p.write("PEXPIRE $a 400")
	p.c.Await("the key to expire", func() bool {
		got, leased := p.read("GET $a")
		if leased && got != "(nil)" {
			t.Fatal("a follower served a key just before its deadline")
		}
		return got == "(nil)"
	})
}

// Followers learn of a commit only with a later message, so each comparison relies on the write's marks.
func followersSeeEveryKindOfWrite(t *testing.T, p leasePair) {
	keys := []string{p.tag + "a", p.tag + "b"}
	rng := rand.New(rand.NewPCG(1, 1))
	gen := commandgen.Generator{Rand: rng, Key: func(string) string { return keys[rng.IntN(len(keys))] }}
	state := func(w *harness.Wire, key string) (all []string) {
		reads := []string{"TYPE %s", "GET %s", "HMGET %s a b c", "LRANGE %s 0 -1", "SMISMEMBER %s a b c 1 2", "ZRANGE %s 0 -1 WITHSCORES", "XRANGE %s - +", "JSON.GET %s"}
		for _, read := range reads {
			w.Send(strings.Fields(fmt.Sprintf(read, key))...)
		}
		for range reads {
			all = append(all, w.Reply(t))
		}
		return all
	}
	p.awaitLocal("GET $idle", "(nil)")
	for _, cmd := range commandgen.Commands() {
		if !cmd.Is(command.Write) || cmd.Is(command.Agreed) {
			continue
		}
		p.write("DEL $a $b")
		for _, call := range commandgen.Populate(cmd.Group, keys[0]) {
			p.leader.DoArgs(t, call...)
		}
		// A later entry tells the follower of the commits above, which makes the keys readable there.
		time.Sleep(16 * time.Millisecond)
		p.write("INCR $commit")
		state(p.follower, keys[0])
		call := gen.Call(cmd)
		p.leader.DoArgs(t, call...)
		for _, key := range keys {
			if got, want := state(p.follower, key), state(p.leader, key); fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("after %q, the follower has %s = %q, and the leader %q", call, key, got, want)
			}
		}
	}
}

func trackingClientsKeepWhatFollowersServe(t *testing.T, p leasePair) {
	p.write("SET $a 1")
	messages := harness.DialWire(t, p.c.Nodes[1].Addr())
	id := strings.TrimPrefix(messages.Do(t, "CLIENT ID"), "(integer) ")
	harness.Expect(t, messages, "SUBSCRIBE __redis__:invalidate", "...")
	harness.Expect(t, p.follower, "CLIENT TRACKING ON REDIRECT "+id, "OK")
	p.c.Await("a key that stays tracked", func() bool {
		_, leased := p.read("GET $a")
		time.Sleep(5 * time.Millisecond) // a stale read would be invalidated asynchronously
		return leased && strings.Contains(p.counter.Do(t, "INFO stats"), "tracking_total_keys:1")
	})
	harness.Expect(t, p.counter, "PUBLISH __redis__:invalidate sync", "...")
	for !strings.Contains(messages.Reply(t), "sync") {
		continue
	}
	harness.Expect(t, p.leader, "EVAL return(redis.call('SET',KEYS[1],2)) 1 "+p.tag+"a", "OK")
	if got := messages.Reply(t); !strings.Contains(got, p.tag+"a") {
		t.Errorf("the invalidation is %s", got)
	}
	harness.Expect(t, p.follower, "GET "+p.tag+"a", `"2"`)
}

func missesArePublishedOnce(t *testing.T, p leasePair) {
	p.awaitLocal("GET $a", "(nil)")
	p.write("CONFIG SET notify-keyspace-events Em")
	defer p.write("CONFIG SET notify-keyspace-events K")
	p.c.Await("the setting", func() bool { return strings.Contains(p.counter.Do(t, "CONFIG GET notify-keyspace-events"), "Em") })
	messages := harness.DialWire(t, p.c.Nodes[1].Addr())
	harness.Expect(t, messages, "SUBSCRIBE __keyevent@0__:keymiss", "...")
	for i := range 20 {
		missed := fmt.Sprint(p.tag, i)
		if _, leased := p.read("GET " + missed); leased || !strings.Contains(messages.Reply(t), missed) {
			t.Fatalf("miss %d was not published exactly once; served by the follower: %v", i, leased)
		}
	}
}

func leasesCanBeTurnedOff(t *testing.T, p leasePair) {
	p.awaitLocal("GET $a", "(nil)")
	p.write("CONFIG SET read-leases no")
	p.c.Await("the end of the leases", func() bool {
		return strings.Contains(p.counter.Do(t, "CONFIG GET read-leases"), "no") && clusterMetric(p.c, 1, "read_leases") == 0
	})
	time.Sleep(200 * time.Millisecond) // a grant may have been in flight
	for range 50 {
		if _, leased := p.read("GET $a"); leased {
			t.Fatal("a read was served under a lease")
		}
		time.Sleep(5 * time.Millisecond)
	}
}
