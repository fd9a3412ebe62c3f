package group_test

import (
	"testing"
	"time"
)

// The leader of four reaches only the server that it removes, and dies.
func TestOthersElectWhenOnlyTheRemovedServerCouldHearOfIt(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found("a", "b", "c", "d")
		l.must(all, op{Kind: "set", Key: "k", Value: "before"})
		lead := l.leader(all)
		time.Sleep(time.Second)
		rest := others(all, lead)
		gone := rest[0]
		l.sim.Partition([]string{lead.node, gone.node}, []string{rest[1].node, rest[2].node})
		end := lead.Last()
		if _, err := lead.Remove(within(t, 200*time.Millisecond), gone.id, 0); err == nil || lead.Last() == end {
			t.Fatalf("the removal was committed, or not logged: %v", err)
		}
		lead.kill()
		l.sim.HealAll()
		if got := l.must(rest, op{Kind: "set", Key: "k", Value: "after"}); got != "before" {
			t.Errorf("the key was %q", got)
		}
	})
}
