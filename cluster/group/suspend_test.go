package group_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/group"
)

// suspend stops the replica and returns its saved state.
func (r *replica) suspend() *bytes.Buffer {
	r.lab.t.Helper()
	var file bytes.Buffer
	s, err := r.Suspend()
	if err == nil {
		err = s.Save(&file)
	}
	if err != nil {
		r.lab.t.Fatal(err)
	}
	r.stop()
	return &file
}

func (l *lab) resume(node string, file *bytes.Buffer) *replica {
	l.t.Helper()
	return l.open(node, 1, nil, func(o *group.Options) {
		var err error
		if o.Resume, err = group.ReadSuspended(file, o.Machine); err != nil {
			l.t.Fatal(err)
		}
	})
}

// The leader dies before its only reachable follower learns that the write is committed.
func TestResumedReplicaKeepsUnappliedEntries(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		early, late := others(all, lead)[0], others(all, lead)[1]
		earlyFile := early.suspend()
		l.must([]*replica{lead}, op{Kind: "add", Key: "k", Value: "v"})
		lead.kill()
		lateFile := late.suspend()

		resumed := []*replica{l.resume(early.node, earlyFile), l.resume(late.node, lateFile)}
		if got := resumed[1].Term(); got < late.Term() {
			t.Errorf("the term fell from %d to %d", late.Term(), got)
		}
		for _, r := range resumed {
			l.eventually("the write is applied once", 10*time.Second, func() bool { return r.machine.get("k") == "v" })
			r.machine.check(t)
		}
		if resumed[1].machine.taken.Load() != 0 {
			t.Error("the follower was resynced although the saved log has its missing entries")
		}
	})
}

func TestReplicaSuspendedDuringAResyncStillVotes(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		l.budget = 32 << 10
		all := l.found(abc...)
		lead := l.leader(all)
		late, other := others(all, lead)[0], others(all, lead)[1]
		l.must(all, op{Kind: "set", Key: "big", Value: strings.Repeat("y", 1<<20)})
		lead.machine.slow = 20 * time.Millisecond
		lateFile := late.suspend()
		for i := range 100 {
			l.must(others(all, late), op{Kind: "set", Key: fmt.Sprint("w", i), Value: strings.Repeat("x", 1000)})
		}
		late = l.resume(late.node, lateFile)
		l.eventually("the resync starts", 20*time.Second, func() bool { return late.machine.get("") != "" })
		lateFile = late.suspend()
		lead.kill()

		resumed := []*replica{l.resume(late.node, lateFile), l.resume(other.node, other.suspend())}
		l.must(resumed, op{Kind: "set", Key: "w100", Value: "v"})
		for _, r := range resumed {
			l.eventually("it has every write", 20*time.Second, func() bool { return r.hasAll(101) })
		}
	})
}
