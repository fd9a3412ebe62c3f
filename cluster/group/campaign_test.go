package group_test

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestADeadLeaderIsFollowedAtOnce: whichever moment it dies at, with one follower's log behind
// the other's. Raft's own timeout is 500 ms here, and takes up to twice as long to be noticed.
func TestADeadLeaderIsFollowedAtOnce(t *testing.T) {
	for i := range suite.Rounds(1, 12) {
		bubble(t, func(t *testing.T, l *lab) {
			all := l.found(abc...)
			lead := l.leader(all)
			writes(t, lead, 500+i)
			began := time.Now()
			lead.kill()
			next := l.leader(others(all, lead))
			if took := time.Since(began); took > 800*time.Millisecond {
				t.Errorf("%s leads after %s", next.id, took)
			}
		})
	}
}

// TestAFollowerThatHearsItsLeaderGivesNoVote: one follower hears nothing any more, and asks for votes.
func TestAFollowerThatHearsItsLeaderGivesNoVote(t *testing.T) {
	suite.Extended(t)
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		writes(t, lead, 100)
		term := lead.Leads()
		for _, deaf := range others(all, lead) {
			l.sim.Cut(lead.node, deaf.node)
			writes(t, lead, 5000)
			l.sim.HealAll()
			time.Sleep(time.Second)
		}
		if now := lead.Leads(); now != term {
			t.Errorf("it led in term %d, now in %d", term, now)
		}
	})
}

// TestAVoterVotesBeforeItHearsOfItsVote: one of three voters has died, another has not yet the entry
// that names it. Without its vote nobody could ever be elected.
func TestAVoterVotesBeforeItHearsOfItsVote(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		whole, told := l.open("a", 1, ids(abc...)), l.open("c", 1, nil)
		if lead := l.leader([]*replica{whole, told}); lead != whole {
			t.Errorf("%s leads", lead.id)
		}
		l.eventually("the voter hears of its vote", 10*time.Second, func() bool { return len(told.Configuration().Servers) == 3 })
	})
}
