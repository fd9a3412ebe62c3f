package session_test

import (
	"fmt"
	"strings"
	"time"
)

func staleReadsSeeOwnWrites(g *faultyCluster) {
	n := 0
	for _, level := range []string{"CLIENT CONSISTENCY LOCAL", "CLIENT CONSISTENCY BOUNDED 60000", "READONLY", "PREFIX SET $a LEVEL local"} {
		for _, p := range g.dialAll(level) {
			for _, write := range []string{
				"SET $a #; PUBLISH c m", "MSET $a # $b #; PUBLISH c m", "SET $a #" + strings.Repeat("; PING", 300),
				"MULTI; SET $a #; EXEC", "MULTI; SET $b #; SET $a #; EXEC", "SET $c #; RENAME $c $a",
				"EVAL redis.call(ARGV[1],ARGV[2],#) 0 SET $a", strings.Repeat("EVAL redis.call(ARGV[1],KEYS[1],#) 1 $a SET;", 2) + "PING",
			} {
				n++
				got := p.do(strings.ReplaceAll(write, "#", fmt.Sprint(n)) + "; GET $a; MGET $a $b-")
				if want := fmt.Sprintf("; %d; %d -", n, n); !strings.HasSuffix(got, want) {
					g.t.Errorf("%s; %.60s: the replies end in %q, want %q", level, write, got[max(len(got)-20, 0):], want)
				}
			}
			p.expect("SET $a last", "OK")
			p.expect("GET $a", "last")
			g.await("reads to become local again", func() bool {
				began := time.Now()
				p.expect("GET $a", "last")
				return time.Since(began) < linkDelay
			})
		}
	}
}

// prefixesSetTheLevel relies on followers learning of a commit later than the leader's client.
func prefixesSetTheLevel(g *faultyCluster) {
	writer := g.dial(0)
	writer.expect("PREFIX SET $alocal LEVEL local; PREFIX SET $abounded LEVEL bounded 20", "OK; OK")
	strict := g.dialAll("CLIENT CONSISTENCY LINEARIZABLE")
	for i, p := range g.dialAll("PING") {
		stale := "old"
		if i == 0 {
			stale = "new"
		}
		for _, c := range []struct {
			reader     *pipedClient
			read, want string
		}{
			{p, "GET $alocal; GET $a", stale + "; new"},
			{p, "MGET $alocal $a", "new new"},
			{strict[i], "GET $alocal; GET $abounded", "new; new"},
			{p, "LEASE $alocal", "hit " + stale},
			{p, "LEASE $alocal FOR 5000 TAGS", "hit new"}, // the read of the Go SDK's near cache
		} {
			writer.do("MSET $a old $alocal old $abounded old")
			p.await("GET $alocal; GET $abounded", "old; old")
			writer.do("MSET $a new $alocal new $abounded new")
			if got := c.reader.do(c.read); !strings.HasPrefix(got, c.want) {
				g.t.Errorf("node %d: %s: got %q, want %q", i, c.read, got, c.want)
			}
			time.Sleep(21 * time.Millisecond)
			p.expect("GET $abounded", "new")
			p.await("GET $alocal", "new")
		}
	}
}

func undeclaredReadsAreInvalidated(g *faultyCluster) {
	const script = `EVAL "return redis.call('GET',ARGV[1])" `
	writer := g.dial(0)
	writer.expect(`FUNCTION LOAD "#!lua name=l\nredis.register_function('get',function(_,a) return redis.call('GET',a[1]) end)"`, "l")
	for _, p := range g.dialAll("HELLO 3; CLIENT TRACKING ON") {
		p.await("FCALL get 0 $c", "old")
		for _, c := range []struct{ read, want string }{
			{script + "0 $a", "old"}, {script + "1 $a2 $a", "old"}, {script + "1 $b $a", "old"}, {"FCALL get 1 $c $a", "old"},
			{"MULTI; CLIENT GETNAME;" + script + "1 $b $a; EXEC", "OK; QUEUED; QUEUED; - old"},
		} {
			writer.do("SET $a old")
			time.Sleep(20 * time.Millisecond) // for the invalidation of that write
			p.expect("SET $c old;"+c.read, "OK; "+c.want)
			writer.do("SET $a new")
			p.expectPush("invalidate $a", 100*time.Millisecond)
		}
		p.expect(`EVAL "for i=1,300 do redis.call('GET',KEYS[1]..string.rep('x',1000)..i) end" 1 $a`, "-")
		p.expectPush("invalidate -", 100*time.Millisecond)
	}
}

// redirectsFollowReplies changes a key while the reply of its read waits behind other commands.
func redirectsFollowReplies(g *faultyCluster) {
	writer := g.dial(0)
	for i, p := range g.dialAll("PING") {
		target := g.dial(i)
		p.expect("CLIENT TRACKING ON REDIRECT "+target.do("CLIENT ID"), "OK")
		writer.do("SET $a old")
		g.acquireLeases()
		target.do("SUBSCRIBE __redis__:invalidate")
		writer.send("SET $a new")
		p.send("SET $b 1; SET $c 1; GET $a; SET $a newer")
		target.expectPush("message __redis__:invalidate $a", time.Second)
		began := time.Now()
		if p.replies(); time.Since(began) > 0 {
			g.t.Errorf("node %d: the invalidation arrived %v before the reply", i, time.Since(began))
		}
		writer.replies()
	}
}

// writesHoldNoPushes starts a write just before another write commits. The invalidation must not wait for its reply.
func writesHoldNoPushes(g *faultyCluster) {
	writer := g.dial(0)
	for _, p := range g.dialAll("HELLO 3; CLIENT TRACKING ON") {
		time.Sleep(20 * time.Millisecond) // for the invalidation of the previous write
		p.do("GET $a")
		writer.send("SET $a new")
		time.Sleep(3 * linkDelay / 2)
		p.send("SET $b 1; SET $c 1")
		p.expectPush("invalidate $a", time.Second)
		p.replies()
		writer.replies()
	}
}

func expiredKeysStayExpired(g *faultyCluster) {
	renewers, readers := g.dialAll("PING"), g.dialAll("PING")
	outcomes := map[string]bool{}
	for n := range 24 {
		renewers[0].do("SET $a v PX 10")
		time.Sleep(4*time.Millisecond + time.Duration(n/3)*linkDelay)
		renewers[n%3].send("PEXPIRE $a 60000; SET $b 1")
		time.Sleep(3 * linkDelay / 2)
		var seen string
		for _, p := range append(readers, readers...) {
			seen += p.do("EXISTS $a; EXISTS $a") + "; "
		}
		outcomes[renewers[n%3].replies()] = true
		if strings.Contains(seen, "0; 1") {
			g.t.Errorf("an expired key reappeared: %s", seen)
		}
	}
	if !outcomes["0; OK"] || !outcomes["1; OK"] {
		g.t.Errorf("the renewals did not straddle the deadline: %v", outcomes)
	}
}

func followersReportReads(g *faultyCluster) {
	conns := g.dialAll("MSET $a0 v $a1 v $a2 v")
	time.Sleep(5 * time.Second)
	g.acquireLeases()
	for i, p := range conns {
		p.expect(fmt.Sprint("GET $b; GET $a", i), "old; v")
	}
	time.Sleep(1500 * time.Millisecond)
	for i, p := range conns {
		var read, unread int
		got := p.do(fmt.Sprintf("OBJECT IDLETIME $a%d; OBJECT IDLETIME $a", i))
		if _, err := fmt.Sscanf(got, "%d; %d", &read, &unread); err != nil || read > 2 || unread < 5 {
			g.t.Errorf("node %d: a key that was read and an idle key have the idle times %s", i, got)
		}
	}
}

// strictWritesAreAtomic reads on all nodes, several times per round trip, while each node deletes three keys.
func strictWritesAreAtomic(g *faultyCluster) {
	var readers []*pipedClient
	for range 8 {
		readers = append(readers, g.dialAll("PING")...)
	}
	for _, w := range g.dialAll("PING") {
		for _, write := range []string{"INVALIDATE", "LEASEHOLD 1000"} {
			w.expect("MSET $a v $b v $c v; EXISTS $a $b $c", "OK; 3")
			for i, p := range readers {
				if i == 6 {
					w.send(write + " $a $b $c; EXISTS $a $b $c")
				}
				p.send("EXISTS $a $b $c")
				time.Sleep(linkDelay / 4)
			}
			for _, p := range readers {
				if got := p.replies(); got != "0" && got != "3" {
					g.t.Errorf("during %s, EXISTS returned %s", write, got)
				}
			}
			if got := w.replies(); !strings.HasSuffix(got, "; 0") {
				g.t.Errorf("%s and EXISTS returned %s", write, got)
			}
		}
	}
}

// strictReadsSeeOneInstant delays the read of one key, while a pipeline creates the other key and deletes that one.
func strictReadsSeeOneInstant(g *faultyCluster) {
	keys, reads := []string{"$a", "$b", "$c"}, []string{"EXISTS", "TOUCH"}
	for i, near := range keys {
		far, writer, readers := keys[(i+1)%3], g.dial((i+2)%3), []*pipedClient{g.dial(i), g.dial(i)}
		writer.do("SET " + far + " v; DEL " + near)
		g.network.Cut(virtualID(g.order[i]), virtualID(g.order[(i+1)%3]))
		time.Sleep(200 * time.Millisecond) // until the lease for the far key has ended
		for j, p := range readers {
			p.send(fmt.Sprintf("PING; %s %s %s", reads[j], near, far))
		}
		writer.send("SET " + near + " v; DEL " + far)
		time.Sleep(30 * linkDelay)
		g.network.HealAll()
		for j, p := range readers {
			if got := p.replies(); got != "PONG; 1" && got != "PONG; 2" {
				g.t.Errorf("node %d: %s returned %s, but one of the keys always exists", i, reads[j], got)
			}
		}
		writer.replies()
	}
}
