package session_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/server/internal/servertest"
)

// TestWritesOfAClientThatTimedOutAreDropped covers clients whose timeout is shorter than cluster-write-timeout.
// They repeat a write on a new connection, so the first attempt must not run when a leader returns.
func TestWritesOfAClientThatTimedOutAreDropped(t *testing.T) {
	if servertest.UnderRace {
		t.Skip("too slow under the race detector")
	}
	for _, partitions := range []string{"1", "16"} {
		t.Run(partitions+" partitions", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := startFaultyCluster(t, 3, partitions, "--cluster-write-timeout", "10")
				defer g.close()
				defer g.kill()
				g.prepare()
				g.isolate(0)
				g.isolate(1)
				time.Sleep(4 * time.Second) // the leaders step down

				sendAndLeave := func(node int, commands string, patience time.Duration) {
					p := g.dial(node)
					p.send(commands)
					time.AfterFunc(patience, func() { p.Conn.Close() })
				}
				for node := range g.order {
					for _, commands := range []string{
						"APPEND $a +", "APPEND $a +; APPEND $b +", "MSET $a new $b new", "MULTI; APPEND $a +; APPEND $b +; EXEC",
						"EVAL redis.call(ARGV[1],KEYS[1],1) 2 $a $b APPEND",
					} {
						sendAndLeave(node, commands, 2*time.Second)
					}
					sendAndLeave(node, "APPEND $c +", 10*time.Millisecond) // this client expects no reply
				}
				time.Sleep(2500 * time.Millisecond)
				g.network.HealAll()
				g.await("a healthy cluster", g.healthy)
				time.Sleep(10 * time.Second)
				g.dial(0).expect("MGET $a $b $c", "old old old+++")
			})
		})
	}
}
