package group_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/group"
)

func TestTakeOverWaitsForTheFencedLeadersLease(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found("a", "b")
		fenced := l.leader(all)
		survivors := others(all, fenced)
		for i := range 20 {
			l.must(all, op{Kind: "set", Key: fmt.Sprint("w", i), Value: "x"})
		}
		l.eventually("the lease", time.Second, fenced.LeaseHolds)
		l.sim.Partition([]string{"a"}, []string{"b"})
		for _, want := range []bool{true, false} { // the second order is late
			if removed, err := survivors[0].TakeOver(t.Context(), fenced.id, []group.ServerID{survivors[0].id}); removed != want || err != nil {
				t.Fatalf("TakeOver = %v, %v; want %v", removed, err, want)
			}
			if fenced.LeaseHolds() {
				t.Fatal("the fenced leader still serves reads")
			}
		}
		term := l.leader(survivors).Leads()
		if !survivors[0].hasAll(20) {
			t.Error("acknowledged writes were lost")
		}
		l.sim.HealAll()
		time.Sleep(10 * time.Second)
		if fenced.Readable() || survivors[0].Leads() != term {
			t.Error("the fenced replica disturbed the group after it returned")
		}
	})
}

func TestTakeOverNeedsTheBestLogOfTheSurvivors(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found("a", "b", "c")
		fenced := l.leader(all)
		rest := others(all, fenced)
		behind, ahead := rest[0], rest[1]
		ahead.SetCandidacy(group.Never)
		l.sim.Partition([]string{behind.node}, []string{fenced.node})
		l.must(all, op{Kind: "set", Key: "w0", Value: "x"})
		fenced.kill()
		time.Sleep(3 * time.Second)
		survivors := []group.ServerID{behind.id, ahead.id}
		if removed, _ := behind.TakeOver(t.Context(), fenced.id, survivors); removed {
			t.Fatal("a replica took over without an acknowledged write")
		}
		ahead.SetCandidacy(group.Always)
		if _, err := ahead.TakeOver(t.Context(), fenced.id, survivors); err != nil {
			t.Fatal(err)
		}
		if leader := l.leader(rest); !leader.hasAll(1) || len(leader.Configuration().Servers) != 2 {
			t.Errorf("the write is missing, or the configuration is wrong: %+v", leader.Configuration())
		}
	})
}

func TestKeptReplicaCatchesUpAndIgnoresALateTakeOver(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found("a", "b")
		fenced := l.leader(all)
		rest := others(all, fenced)
		survivor := rest[0]
		l.must(all, op{Kind: "set", Key: "w0", Value: "x"})
		l.sim.Partition([]string{"a"}, []string{"b"})
		time.Sleep(3 * time.Second)

		term, index := survivor.End()
		takeOver := func() (bool, error) {
			return survivor.TakeOverAndKeep(t.Context(), fenced.id, []group.ServerID{survivor.id}, term, index)
		}
		if demoted, err := takeOver(); !demoted || err != nil {
			t.Fatalf("TakeOverAndKeep = %v, %v", demoted, err)
		}
		l.must(rest, op{Kind: "set", Key: "w1", Value: "x"})
		if s, kept := survivor.Configuration().Find(fenced.id); !kept || s.Voter {
			t.Fatalf("the fenced replica is no learner in %+v", survivor.Configuration())
		}

		l.sim.HealAll()
		l.eventually("the kept replica has caught up", 10*time.Second, func() bool { return fenced.hasAll(2) })
		l.eventually("it votes again", 10*time.Second, func() bool {
			_, err := survivor.Promote(t.Context(), fenced.id, survivor.Configuration().Index)
			return err == nil
		})

		leads := survivor.Leads()
		demoted, err := takeOver()
		if s, _ := survivor.Configuration().Find(fenced.id); demoted || err == nil || !s.Voter || survivor.Leads() != leads {
			t.Errorf("a late TakeOverAndKeep = %v, %v, and leaves %+v", demoted, err, survivor.Configuration())
		}
	})
}
