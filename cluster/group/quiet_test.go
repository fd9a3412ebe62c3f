package group_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
)

// The group has been quiet for each of these times: before Raft asks to repeat the commit index,
// while that waits, and after it was sent.
var quietTimes = []time.Duration{900 * time.Millisecond, 2500 * time.Millisecond, 5 * time.Second, 7 * time.Second, time.Minute}

func TestAWriteToAQuietGroupWaitsForNothing(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		term := lead.Leads()
		for _, quiet := range quietTimes {
			time.Sleep(quiet)
			if !lead.LeaseHolds() || lead.Leads() != term {
				t.Fatalf("after %v the lease of term %d does not hold", quiet, term)
			}
			if took, _ := writes(t, lead, 1); took[0] > 10*time.Millisecond {
				t.Errorf("after %v a write takes %v", quiet, took[0])
			}
			for _, f := range others(all, lead) {
				l.eventually("a follower has the write", 50*time.Millisecond, func() bool { return f.Last() == lead.Last() })
			}
		}
	})
}

func TestAQuietLeaderIsFollowedAtOnce(t *testing.T) {
	for _, quiet := range quietTimes {
		bubble(t, func(t *testing.T, l *lab) {
			all := l.found(abc...)
			lead := l.leader(all)
			writes(t, lead, 10)
			time.Sleep(quiet)
			began := time.Now()
			lead.kill()
			l.leader(others(all, lead))
			// The last heartbeat came up to one interval before, and the followers wait for 625 ms from then.
			if took := time.Since(began); took < 625*time.Millisecond-intervalAfter(quiet) || took > 675*time.Millisecond {
				t.Errorf("after %v of quiet the next one leads after %v", quiet, took)
			}
		})
	}
}

// A follower that has no majority behind it must know soon that it has no leader.
func TestAQuietFollowerThatIsCutOffForgetsItsLeader(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		for _, f := range others(all, lead) {
			time.Sleep(time.Minute)
			l.sim.Partition([]string{f.node}, nodesOf(others(all, f)))
			l.eventually("it has no leader", 800*time.Millisecond, func() bool { id, _ := f.Leader(); return id == "" })
			l.sim.HealAll()
			l.eventually("it has its leader again", 3*time.Second, func() bool { id, _ := f.Leader(); return id == lead.id })
		}
	})
}

func TestHeartbeatsOfAQuietGroupSeldomWakeRaft(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		writes(t, lead, 10)
		wrote := time.Now()
		time.Sleep(3 * time.Second)
		for _, f := range others(all, lead) {
			contacts := map[time.Time]bool{}
			for range 200 {
				time.Sleep(150 * time.Millisecond)
				contacts[f.RaftContact()] = true
				if age, ok := f.Fresh(); !ok || age > intervalAfter(time.Since(wrote))+10*time.Millisecond {
					t.Fatalf("the last heartbeat at %s is %v old", f.node, age)
				}
			}
			if len(contacts) > 12 {
				t.Errorf("in 30 s Raft at %s heard of its leader %d times", f.node, len(contacts))
			}
		}
	})
}

// A disk has the log, but not how far it is committed. The leader must say that again, though no
// entry follows, and though it may not have noticed that the follower was gone.
func TestARestartedFollowerOfAQuietGroupAppliesItsLog(t *testing.T) {
	for _, c := range []struct{ gone, within time.Duration }{
		{20 * time.Millisecond, 6 * time.Second}, // between two heartbeats
		{300 * time.Millisecond, time.Second},
		{5 * time.Second, 2 * time.Second},
	} {
		for which := range 2 {
			t.Run(fmt.Sprint(c.gone, "/", which), func(t *testing.T) {
				bubble(t, func(t *testing.T, l *lab) {
					s, all := durables(l)
					s.t, s.rnd = t, rand.New(rand.NewPCG(1, 1))
					defer s.closeDisks()
					defer l.close()
					lead := l.leader(all)
					l.expressed(lead)
					l.must(all, op{Kind: "set", Key: "k", Value: "last"})
					time.Sleep(3*time.Second + alarm.UntilNext(150*time.Millisecond) + 20*time.Millisecond)
					f, last := others(all, lead)[which], lead.Last()
					s.restart(2*c.gone, f)
					l.eventually("it has applied the write", c.within, func() bool { return s.alive[f.node].machine.get("k") == "last" })
					if lead.Last() != last {
						t.Errorf("it took %d more entries", lead.Last()-last)
					}
				})
			})
		}
	}
}
