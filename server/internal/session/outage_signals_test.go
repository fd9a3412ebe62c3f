package session_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/internal/respconn"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/internal/session"
)

func TestStandalonePortReportsAnOutageAsRedisDoes(t *testing.T) {
	suite.Long(t)
	onThreeAndSixNodes(t, func(g *faultyCluster) {
		g.renew()
		writer, sdk := g.dial(0), g.dial(0)
		sdk.do("CLIENT SETINFO LIB-NAME cached-go")

		g.isolate(0)
		writer.send("INCR $a")
		time.Sleep(200 * time.Millisecond)
		g.network.HealAll()
		writer.expect("PING", "1; PONG")

		g.isolate(0)
		writer.send("ECHO before; INCR $a; INCR $a; ECHO after")
		sdk.expect("INCR $a", "UNKNOWNOUTCOME")
		time.Sleep(100 * time.Millisecond)
		if flatten(<-writer.in) != "before" || !writer.closed() {
			g.t.Error("an unknown outcome did not close the connection after the earlier replies")
		}

		time.Sleep(50 * time.Second) // the node now closes its clients only every 30 s
		for commands, want := range map[string]string{
			"PING; GET $a; INCR $a; MGET $a $b; ECHO open":    "LOADING; LOADING; LOADING; LOADING; open",
			"BRPOP $aq 0.1; BRPOP $aq $b 0.1":                 "LOADING; LOADING",
			"MULTI; INCR $a; INCR $b; EXEC":                   "OK; QUEUED; QUEUED; LOADING",
			"EVAL return(1) 1 $a; EVAL return(1) 1 $a":        "LOADING; LOADING",
			"CLIENT SETINFO LIB-NAME cached-go; GET $a; PING": "OK; CLUSTERDOWN; CLUSTERDOWN",
			"CONFIG SET maxmemory-samples 7":                  "CLUSTERDOWN",
		} {
			g.dial(0).expect(commands, want)
		}
		g.dial(0).send("SCRIPT LOAD return(2)")
		time.Sleep(time.Millisecond)
		if g.servers[g.order[0]].Scripts.Active() {
			g.t.Fatal("SCRIPT LOAD holds up other clients while it waits for a quorum")
		}
		tool := respconn.New(g.ports[g.order[0]].Dial())
		defer tool.Close()
		if _, err := tool.Do("GET", "k"); !errcode.Is(err, "CLUSTERDOWN") {
			g.t.Errorf("a command-line tool got %v", err)
		}
	})
}

func TestSubscriberWaitsForItsNodeToJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startFaultyCluster(t, 3, "1")
		defer g.close()
		defer g.kill()
		g.renew()
		joining := g.servers[g.order[0]].Joining
		joining.Close(time.Nanosecond)
		first, second := g.dial(0), g.dial(0)
		first.expect("GET k; BRPOP q 1", "LOADING; LOADING")
		first.send("SUBSCRIBE c")
		if time.Sleep(session.AdmitFor - time.Second); first.closed() {
			t.Error("the subscriber was disconnected early")
		}
		second.send("SUBSCRIBE c")
		if time.Sleep(2 * time.Second); !first.closed() {
			t.Error("the subscriber is still connected")
		}
		joining.Open()
		if got := second.replies(); got != "subscribe c 1" {
			t.Errorf("SUBSCRIBE returned %s", got)
		}
	})
}
