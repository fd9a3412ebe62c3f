package group_test

import (
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/group"
)

// servingToy is a toy with active clients. It counts the slices of a resync by phase.
type servingToy struct {
	*toy
	restoring                 atomic.Bool
	whileRestoring, otherwise atomic.Int64
}

func (m *servingToy) ClientsActive() bool {
	if m.restoring.Load() {
		m.whileRestoring.Add(1)
	} else {
		m.otherwise.Add(1)
	}
	return true
}

func (m *servingToy) Restore(r io.Reader) error {
	m.restoring.Store(true)
	defer m.restoring.Store(false)
	return m.toy.Restore(r)
}

func TestEveryPhaseOfAResyncYields(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		l.budget = 1 << 20
		machines := map[group.ServerID]*servingToy{}
		serve := func(o *group.Options) {
			m := &servingToy{toy: o.Machine.(*toy)}
			m.slow = 20 * time.Millisecond
			o.Machine, machines[o.Local] = m, m
		}
		var all []*replica
		for _, n := range abc {
			all = append(all, l.open(n, 1, ids(abc...), serve))
		}
		lead := l.leader(all)
		l.must(all, op{Kind: "set", Key: "big", Value: strings.Repeat("y", 1<<20)})
		stop := l.writer(all, 10)
		time.Sleep(100 * time.Millisecond)
		d := l.open("d", 1, nil, serve)
		l.join(lead, d)
		written := stop()
		l.eventually("caught up", 5*time.Second, func() bool { return d.hasAll(written) })

		receiver := machines[d.id]
		sending, loading, catchUp := machines[lead.id].otherwise.Load(), receiver.whileRestoring.Load(), receiver.otherwise.Load()
		if sending == 0 || loading == 0 || catchUp == 0 {
			t.Errorf("%d slices while sending, %d while loading and %d while catching up; want some of each", sending, loading, catchUp)
		}
		stop = l.writer(all, 10)
		time.Sleep(100 * time.Millisecond)
		stop()
		if later := receiver.otherwise.Load() - catchUp; later != 0 {
			t.Errorf("the replica yielded %d times after it had caught up", later)
		}
	})
}
