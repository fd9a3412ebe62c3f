package session_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/host"
)

// These are the cases of TestClientsCarryOnAcrossSplit.

// expectReplies checks the beginning of the outstanding replies.
func (p *pipedClient) expectReplies(want string) {
	p.T.Helper()
	if got := p.replies(); !strings.HasPrefix(got, p.g.keys.Replace(want)) {
		p.T.Errorf("got %q, want %q", got, want)
	}
}

func openTransactions(g *splitCluster, node int) func() { return transactionsEnding(g, node, "1") }

// transactionsOnMovedKeys expects null for an unchanged key too, because no history covers a key that has moved.
func transactionsOnMovedKeys(g *splitCluster, node int) func() {
	return transactionsEnding(g, node, "-")
}

func transactionsEnding(g *splitCluster, node int, intactReply string) func() {
	open, stale, intact := g.dial(node), g.dial(node), g.dial(node)
	stale.expect("WATCH $w; MULTI; INCR $w", "OK; OK; QUEUED")
	intact.expect("WATCH $x; MULTI; INCR $x", "OK; OK; QUEUED")
	open.expect("INCR $w; MULTI; INCR $a", "1; OK; QUEUED")
	return func() {
		open.expect("INCR $b; EXEC", "QUEUED; 1 1")
		stale.expect("EXEC; WATCH $w; MULTI; INCR $w; EXEC", "-; OK; OK; QUEUED; 2")
		intact.expect("EXEC", intactReply)
	}
}

func blockedCommands(g *splitCluster, node int) func() {
	cases := []struct{ block, wake, want string }{
		{"BLPOP $a 0; PING", "RPUSH $a x", "$a x; PONG"},
		{"BRPOP $b $c $d 600", "RPUSH $d x", "$d x"},
		{"BLMOVE $e $f LEFT LEFT 0; LLEN $f", "RPUSH $e x", "x; 1"},
		{"BLMPOP 600 2 $g $h LEFT COUNT 2", "RPUSH $h x y", "$h x y"},
		{"BZPOPMIN $i $j 0", "ZADD $j 1 x", "$j x 1"},
		{"SELECT 2; BZMPOP 0 1 $k MIN", "SELECT 2; ZADD $k 1 x; SELECT 0", "OK; $k x 1"},
		{"XREAD BLOCK 0 STREAMS $l $m $$ $$", "XADD $l 2-0 f v", "$l 2-0 f v"},
		{"XREADGROUP GROUP g c BLOCK 600000 STREAMS $n >", "XADD $n 1-0 f v", "$n 1-0 f v"},
		{"LEASE $o WAIT 600000", "INVALIDATE $o", "load"},
	}
	p, muted, unblocked := g.dial(node), g.dial(node), g.dial(node)
	p.do("XADD $l 1-0 f v; XGROUP CREATE $n g 0 MKSTREAM; LEASE $o FOR 600000")
	var workers []*pipedClient
	for i, c := range cases {
		workers = append(workers, g.dial(node))
		workers[i].send(c.block)
	}
	muted.client.Send("CLIENT REPLY SKIP", g.keys.Replace("BLPOP $p $q 0"))
	id := unblocked.do("HELLO 3; CLIENT ID")
	unblocked.send("BLPOP $r $s 0")
	return func() {
		for i, c := range cases {
			p.do(c.wake)
			workers[i].expectReplies(c.want)
		}
		p.expect("RPUSH $q x; CLIENT UNBLOCK"+id[strings.LastIndex(id, " "):]+" ERROR", "1; 1")
		muted.expect("LLEN $q", "0")
		unblocked.expectReplies("UNBLOCKED")
	}
}

// timeouts must be the last case, so that the attempt begins before the timeout.
func timeouts(g *splitCluster, node int) func() {
	p, began := g.dial(node), time.Now()
	p.send([]string{"BLPOP $a 1", "BLPOP $a $b $c 1", "XREAD BLOCK 1000 STREAMS $a $$", "BZMPOP 1 2 $a $b MIN"}[node])
	took := make(chan time.Duration, 1)
	go func() {
		if got := p.replies(); got != "-" {
			g.t.Errorf("got %q instead of a timeout", got)
		}
		took <- time.Since(began)
	}()
	return func() {
		if d := <-took; (d - time.Second).Abs() > 30*linkDelay {
			g.t.Errorf("node %d: a timeout of 1 s took %v", node, d)
		}
	}
}

func subscribers(g *splitCluster, node int) func() {
	p, sub, events := g.dial(0), g.dial(node), g.dial(node)
	sub.do("SUBSCRIBE $c; SSUBSCRIBE $s")
	events.do("PSUBSCRIBE __keyspace@0__:$*")
	p.expect("SET $ttl v PX 1200", "OK")
	return func() {
		p.do("PUBLISH $c x; SPUBLISH $s y; HSET $h f v")
		sub.expectPush("message $c x", 2*time.Second)
		sub.expectPush("smessage $s y", 2*time.Second)
		const event = "pmessage __keyspace@0__:$* __keyspace@0__:"
		missing := map[string]bool{g.keys.Replace(event + "$h hset"): true, g.keys.Replace(event + "$ttl expired"): true}
		for late := time.After(2 * time.Second); len(missing) > 0; {
			select {
			case r, open := <-events.in:
				// The new partitions change leaders. A transaction that is prepared at that moment may lose its
				// events, so the cluster disconnects their subscribers.
				if !open && g.partitioned() {
					return
				} else if !open {
					g.t.Fatal("an aborted split disconnected a subscriber")
				}
				delete(missing, flatten(r))
			case <-late:
				g.t.Errorf("a connected subscriber has missed %v", missing)
				return
			}
		}
	}
}

func scanCursors(g *splitCluster, node int) func() {
	const keys = 100
	p, cursor, seen := g.dial(node), "0", map[string]bool{}
	fill := []string{"MSET"}
	for i := range keys {
		fill = append(fill, fmt.Sprint("$", i), "v")
	}
	p.expect(strings.Join(fill, " "), "OK")
	step := func() {
		words := strings.Fields(p.do([]string{"SCAN ", "CLUSTERSCAN "}[node%2] + cursor + " MATCH $* COUNT 20"))
		for _, key := range words[1:] {
			seen[key] = true
		}
		delete(seen, "-")
		cursor = words[0]
	}
	for n := 0; n < 1000 && len(seen) < keys/3; n++ {
		step()
	}
	return func() {
		for n := 0; n < 1000 && cursor != "0"; n++ {
			step()
		}
		if len(seen) != keys || cursor != "0" {
			g.t.Errorf("the scan found %d of %d keys and ended at %s", len(seen), keys, cursor)
		}
	}
}

// keyMetadata covers TTLs, tags and prefix quotas.
func keyMetadata(g *splitCluster, node int) func() {
	p := g.dial(node)
	p.do("SET $t v EX 600; LEASEFILL $a * VALUE v EX 600 TAGS 1 $early; LEASEFILL $b * VALUE v EX 600 TAGS 1 $late; INVALIDATETAG $early")
	p.expect("PREFIX SET $q POLICY noeviction QUOTA 100000; SETRANGE $qa 39999 x", "OK; 40000") // a move needs room for the copy
	expiry := p.do("PEXPIRETIME $t")
	return func() {
		p.expect("PEXPIRETIME $t; GET $a; GET $b", expiry+"; -; v")
		p.do("INVALIDATETAG $late")
		p.expect("GET $b; SET $qb v", "-; OK")
		if got := p.do("SET $qc " + strings.Repeat("x", 70000)); got != "OOM" {
			g.t.Errorf("a write beyond the quota returned %q", got)
		}
	}
}

// trackedReads covers CLIENT TRACKING and the long poll of near caches.
func trackedReads(g *splitCluster, node int) func() {
	p, tracker, poll := g.dial(0), g.dial(node), g.dial(node)
	tracker.do("HELLO 3; CLIENT TRACKING ON; GET $a")
	poll.send("INVALIDATIONS " + strings.Fields(poll.do("INVALIDATIONS"))[0] + " BLOCK 60000 PREFIX $")
	return func() {
		p.do("SET $a new; INVALIDATE $b")
		tracker.expectPush("invalidate $a", time.Second)
		began := time.Now()
		if got := poll.replies(); time.Since(began) > time.Second || !strings.Contains(got, " ") {
			g.t.Errorf("the poll returned %q after %v", got, time.Since(began))
		}
		tracker.expect("GET $a", "new")
		p.do("DEL $a")
		tracker.expectPush("invalidate $a", time.Second)
	}
}

// otherPorts covers the cluster port, the replica port and the Sentinel port.
func otherPorts(g *splitCluster, node int) func() {
	srv, key := g.servers[node], g.keys.Replace("$a")
	leader := g.leaderOf(key)
	worker := g.dialAddr(leader, g.servers[leader].AddrCluster())
	worker.expect("SET $a v", "OK")
	worker.send("BLPOP $q 0")
	master, replica, sentinel := g.dialAddr(node, srv.AddrCluster()), g.dialAddr(node, srv.AddrReplica()), g.dialAddr(node, srv.AddrSentinel())
	replica.expect("READONLY", "OK")
	const ask = "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"
	g.await("a master", func() bool { return strings.Contains(sentinel.do(ask), " ") })
	address, designated := sentinel.do(ask), srv.Node().Meta().Designated
	return func() {
		g.dial(node).expect("RPUSH $q x", "1")
		worker.expectReplies("$q x")
		g.await("the value from its leader, and a redirect from others", func() bool {
			return master.do("GET $a") == map[bool]string{true: "v", false: "MOVED"}[g.leaderOf(key) == node]
		})
		if got := replica.do("GET $a"); got != "v" && got != "MOVED" {
			g.t.Errorf("the replica port returned %q", got)
		}
		if sentinel.expect(ask, address); srv.Node().Meta().Designated != designated {
			g.t.Error("Sentinel clients saw a failover")
		}
	}
}

// oldMessagesAreRefused sends a request for partition 0 as if it had been delayed since before the split.
func oldMessagesAreRefused(g *splitCluster) {
	const unsplitKind = 128
	answered := func(kind uint8) bool {
		const key = "3560" // in slot 0
		leader, size := g.leaderOf(key), make(chan int, 1)
		request := append(pack.AppendUvarints(nil, 1, 1, 0, 0), key...) // owner, serial, partition, database
		g.servers[(leader+1)%len(g.servers)].Cluster.Shards.Cluster.CallAsync(virtualID(leader), kind, request, func(b []byte, _ error) { size <- len(b) })
		return <-size > 0
	}
	g.await("an answer in the current layout", func() bool { return answered(host.CallGuard) })
	if answered(host.CallGuard + unsplitKind) {
		g.t.Error("partition 0 served a request for its parent")
	}
}

func newNodeAdoptsLayout(g *splitCluster) {
	n := len(g.servers)
	g.servers, g.clients, g.ports, g.order = append(g.servers, nil), append(g.clients, nil), append(g.ports, nil), append(g.order, n)
	g.join(n)
	g.dial(n).expect("MSET $a 1 $b 2; MGET $a $b", "OK; 1 2")
	if got := len(g.clients[n].Do("KEYS r*:[0-9]*").Elems); got != 800 {
		g.t.Errorf("the new node finds %d of the 800 keys that scanCursors wrote", got)
	}
}
