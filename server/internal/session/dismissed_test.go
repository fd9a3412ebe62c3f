package session_test

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/server/network"
)

func TestPendingWritesAreResentOnlyIfTheClientLeftByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startFaultyCluster(t, 3, "16", "--cluster-write-timeout", "10")
		defer g.close()
		defer g.kill()

		for _, write := range []string{
			"SET $a first",
			"MULTI; SET $a first; SET $b first; EXEC",
			"EVAL return(redis.call(ARGV[1],KEYS[1],ARGV[2])) 1 $a SET first",
			"EVAL return(1) 1 $a; EVAL return(1) 1 $a; SET $a first",
		} {
			for killed, want := range map[bool]string{true: "old", false: "first"} {
				g.prepare()
				client := g.dial(1)
				id, _ := strconv.ParseUint(client.do("CLIENT ID"), 10, 64)

				// The bus gives up its connections, so only a later attempt can deliver the write.
				g.isolate(1)
				time.Sleep(100 * time.Millisecond)
				client.send(write)
				time.Sleep(100 * time.Millisecond)
				if killed {
					connByID(g.servers[g.order[1]], id).Kill(network.ErrKilled)
				} else {
					client.Conn.Close()
				}
				time.Sleep(time.Second)
				g.network.HealAll()
				time.Sleep(5 * time.Second)

				if got := g.dial(0).do("GET $a"); got != want {
					t.Errorf("%s, killed: %v: the key is %q, want %q", write, killed, got, want)
				}
			}
		}
	})
}
