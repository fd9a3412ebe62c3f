package session_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestClusterAnswersAsOneServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startFaultyCluster(t, 3, "auto")
		defer g.close()
		defer g.kill()
		g.renew()
		g.configure("port-mode", "standalone")
		for _, part := range []func(*faultyCluster){
			transactionsKeepPubSubOrder, unsentMessagesAreAGap, clientCommandsReportUnreachableNodes, minReplicasAreEnforced,
		} {
			g.renew()
			part(g)
		}
	})
}

func transactionsKeepPubSubOrder(g *faultyCluster) {
	for node := range 2 { // the leader and a follower
		for _, c := range []struct{ channel, queue, want string }{
			{"$a1", "SUBSCRIBE $c; SET $a v; PUBLISH $c m", "subscribe $c 1 OK 1"},
			{"$a2", "SET $a v; PUBLISH $c m; SUBSCRIBE $c", "OK 0 subscribe $c 1"},
			{"$a3", "SUBSCRIBE $c; UNSUBSCRIBE $c; PUBLISH $c m; GET $a", "subscribe $c 1 unsubscribe $c 0 0 v"},
		} {
			named := strings.NewReplacer("$c", c.channel+string(virtualID(node))).Replace
			p := g.dial(node)
			p.do("HELLO 3; MULTI; " + named(c.queue))
			p.expect("EXEC", named(c.want))
			time.Sleep(time.Second)
			if receives := c.channel == "$a1"; receives {
				p.expectPush(named("message $c m"), time.Second)
			} else if len(p.in) > 0 {
				g.t.Errorf("node %d, %s: received %s", node, c.queue, flatten(<-p.in))
			}
		}

		other, p := g.dial(2), g.dial(node)
		other.do("SUBSCRIBE $b")
		p.expect("WATCH $a; SET $a w; MULTI; SUBSCRIBE $a; PUBLISH $b aborted; SET $a v; EXEC", "OK; OK; OK; QUEUED; QUEUED; QUEUED; -")
		p.expect("PUBSUB NUMSUB $a; MULTI; SUBSCRIBE $a; PUBLISH $b sent; SET $a v", "$a 0; OK; QUEUED; QUEUED; QUEUED")
		p.expect("EXEC", "subscribe $a 1 1 OK")
		if time.Sleep(time.Second); len(other.in) != 1 || flatten(<-other.in) != g.keys.Replace("message $b sent") {
			g.t.Errorf("node %d: the subscriber did not receive exactly the committed message", node)
		}
		other.Conn.Close()
		p.Conn.Close()
		time.Sleep(time.Second)
	}
}

// unsentMessagesAreAGap relies on the write timing out before the cut disconnects all subscribers.
func unsentMessagesAreAGap(g *faultyCluster) {
	affected, unaffected, p := g.dial(1), g.dial(1), g.dial(1)
	affected.do("SUBSCRIBE $a")
	unaffected.do("SUBSCRIBE $b")
	p.do("MULTI; SUBSCRIBE reply; PUBLISH $a m; SET $a v")
	g.isolate(1)
	p.send("EXEC")
	g.await("an unknown outcome", p.closed)
	if time.Sleep(10 * time.Millisecond); !affected.closed() || unaffected.closed() {
		g.t.Error("an unknown outcome must disconnect exactly the subscribers of its messages")
	}
}

func clientCommandsReportUnreachableNodes(g *faultyCluster) {
	admin, near, far := g.dial(0), g.dial(1), g.dial(2)
	near.do("CLIENT SETNAME near")
	far.do("CLIENT SETNAME far")
	nearID, farID := near.do("CLIENT ID"), far.do("CLIENT ID")
	lists := func(list, name string) bool { return strings.Contains(list, "name="+name) }

	g.isolate(2)
	admin.send("CLIENT LIST")
	time.Sleep(2100 * time.Millisecond)
	g.network.HealAll()
	if list := admin.replies(); !lists(list, "far") {
		g.t.Errorf("CLIENT LIST omits a node that stalled briefly: %s", list)
	}

	time.Sleep(10 * time.Second)
	g.isolate(2)
	if list := admin.do("CLIENT LIST"); !lists(list, "near") || lists(list, "far") {
		g.t.Errorf("CLIENT LIST after a node has failed: %s", list)
	}
	admin.expect("CLIENT KILL NAME far; CLIENT KILL ID "+farID+"; CLIENT UNBLOCK "+farID, "ERR; ERR; ERR")
	admin.expect("CLIENT KILL ID "+nearID, "1")
	time.Sleep(50 * time.Second)
	g.dial(2).expect("CLIENT LIST", "ERR")
	g.renew()
	admin.expect("CLIENT KILL NAME nobody", "0")
}

func minReplicasAreEnforced(g *faultyCluster) {
	p := g.dial(0)
	p.expect("CONFIG SET min-replicas-to-write 3; SET $a 1; GET $a", "OK; NOREPLICAS; -")
	p.expect("CONFIG SET min-replicas-max-lag 0; SET $a 1; CONFIG SET min-replicas-max-lag 10", "OK; OK; OK")
	p.expect("CONFIG SET min-replicas-to-write 2; SET $a 2", "OK; OK")
	if info := p.do("INFO replication"); !strings.Contains(info, "min_slaves_good_slaves:2") {
		g.t.Errorf("INFO: %s", info)
	}

	g.isolate(2)
	time.Sleep(500 * time.Millisecond)
	p.expect("SET $a 3", "OK")
	time.Sleep(10 * time.Second)
	p.expect(`SET $a 4; EVAL "return redis.call('INCR',KEYS[1])" 1 $a; GET $a`, "NOREPLICAS; NOREPLICAS; 3")
	p.expect("CONFIG SET min-replicas-to-write 1; SET $a 5; CONFIG SET min-replicas-to-write 2", "OK; OK; OK")
	g.network.HealAll()
	p.await("SET $a 6", "OK")
}
