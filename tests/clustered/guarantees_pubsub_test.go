package clustered

import (
	"fmt"
	"slices"
	"strings"
)

// publishCall returns commands that publish n in the channel $a. The route depends on n.
func publishCall(n int) string {
	const script = "EVAL redis.call('PUBLISH','$a',ARGV[1])"
	routes := []string{
		"PUBLISH $a #;", script + " 1 $b #;", "SPUBLISH $a #;", "MULTI; SET $c 1; PUBLISH $a #; EXEC;",
		script + " 0 #;", "MULTI; PUBLISH $a #; EXEC;", "PUBLISH $a #;",
	}
	return numbered(routes[n%len(routes)], n)
}

// payloads reads n messages.
func (p *pipe) payloads(n int) (payloads []string) {
	p.g.t.Helper()
	for range n {
		payloads = append(payloads, string(p.read().Elems[2].Str))
	}
	return payloads
}

func (g *leasedCluster) expectAscending(subscribers []*pipe, count int) {
	g.t.Helper()
	for node, s := range subscribers {
		for n, got := range s.payloads(count) {
			if got != fmt.Sprint(n) {
				g.t.Fatalf("node %d: message %s arrived in position %d", node, got, n)
			}
		}
	}
}

func messagesKeepTheConnectionsOrder(g *leasedCluster) {
	const count = 21
	subscribers := g.dialAll("SUBSCRIBE $a; SSUBSCRIBE $a")
	var calls strings.Builder
	for n := range count {
		calls.WriteString(publishCall(n))
	}
	for _, p := range g.dialAll() {
		p.do(calls.String())
		g.expectAscending(subscribers, count)
	}
}

func strictMessagesHaveOneOrder(g *leasedCluster) {
	const count = 63
	subscribers, pool := g.dialAll("SUBSCRIBE $a; SSUBSCRIBE $a"), g.dialAll()
	for n := range count {
		pool[n%len(pool)].do("GET $b;" + publishCall(n))
	}
	g.expectAscending(subscribers, count)

	for n := range count {
		pool[n%len(pool)].send(publishCall(n))
	}
	want := subscribers[0].payloads(count)
	for _, s := range subscribers[1:] {
		if got := s.payloads(count); !slices.Equal(got, want) {
			g.t.Fatalf("subscribers saw different orders:\n%q\n%q", got, want)
		}
	}
	for _, p := range pool {
		p.replies()
	}
}

func messagesFollowTheCommit(g *leasedCluster) {
	subscribers, readers, writers := g.dialAll("SUBSCRIBE $a"), g.dialAll(), g.dialAll()
	for route, writes := range []string{
		"SET $b #; SET $c #; PUBLISH $a #",
		"MULTI; PUBLISH $a #; SET $b #; SET $c #; EXEC",
		"SET $c #; EVAL redis.call('PUBLISH','$a',#)redis.call('SET',KEYS[1],#) 1 $b",
	} {
		for node, w := range writers {
			w.send(numbered(writes, 3*route+node))
			for i, s := range subscribers {
				value := s.payloads(1)[0]
				readers[i].expect("GET $b; GET $c", value+"; "+value)
			}
			w.replies()
		}
	}
}

func keyEventsArriveOnce(g *leasedCluster) {
	const subscribe = "SUBSCRIBE __keyevent@0__:set"
	g.configure("notify-keyspace-events", "E$")
	g.configure("cluster-port-events", "local")
	subscribers, readers := g.dialAll(subscribe), g.dialAll()
	var masters, replicas []*pipe
	var follows []int
	for i, n := range g.Nodes {
		masters = append(masters, g.dial(n.AddrCluster()))
		masters[i].do(subscribe)
		replicas = append(replicas, g.dial(n.AddrReplica()))
		follows = append(follows, masterOfReplicaPort(g.t, g.InProcess, replicas[i].Wire))
		replicas[i].do(subscribe)
	}
	for n, w := range g.dialAll() {
		w.send(numbered("SET $a# 1; MULTI; SET $b# 1; SET $c# 1; EXEC", n))
		for i, s := range subscribers {
			for left := strings.Fields(g.expand(numbered("$a# $b# $c#", n))); len(left) > 0; {
				key := s.payloads(1)[0]
				at := slices.Index(left, key)
				if at < 0 {
					g.t.Fatalf("node %d: got an event for %s, want one of %q", i, key, left)
				}
				left = slices.Delete(left, at, at+1)
				readers[i].expect("GET "+key, "1")
			}
		}
		w.replies()
	}
	readers[0].do("PUBLISH __keyevent@0__:set end")
	var events [][]string
	for _, p := range slices.Concat(masters, replicas) {
		var keys []string
		for key := p.payloads(1)[0]; key != "end"; key = p.payloads(1)[0] {
			keys = append(keys, key)
		}
		slices.Sort(keys)
		events = append(events, keys)
	}
	if all := slices.Concat(events[:len(masters)]...); len(all) != 9 {
		g.t.Errorf("the cluster ports reported %q for 9 writes", all)
	}
	for i, got := range events[len(masters):] {
		if want := events[follows[i]]; !slices.Equal(got, want) {
			g.t.Errorf("the replica port of node %d reported %q, and its master %q", i, got, want)
		}
	}
}

func subscribersAreCounted(g *leasedCluster) {
	const counts = "PUBSUB NUMSUB $a; PUBLISH $a x; PUBSUB SHARDNUMSUB $b"
	g.dialAll("SUBSCRIBE $a; SSUBSCRIBE $b")
	for i, p := range g.dialAll() {
		p.await(counts+"; SPUBLISH $b x", "$a 3; 3; $b 3; 3")
		g.dial(g.Nodes[i].AddrCluster()).expect(counts, "$a 1; 1; $b 1")
	}
}
