package chaos

import (
	"bytes"
	"context"
	"errors"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/server/shard/wire"
)

// tracedMachine reports the steps of a move that do not involve the sessions.
type tracedMachine struct {
	*shard.Log
	trial    *moveTrial
	sessions *sessions
	counts   map[string]int // of this attempt's steps
}

// step reports only the first two occurrences in an attempt, because most steps repeat for each partition.
func (m tracedMachine) step(name string) {
	if m.counts[name]++; m.counts[name] <= 2 {
		m.sessions.step(name)
	}
}

func (m tracedMachine) CopyKeys(ctx context.Context, p int, c meta.Colocation) (uint64, error) {
	if p != m.Layout().Durable().Last() {
		m.step("copy")
		defer m.step("copied")
	} else if m.step("imported"); m.trial.failsCopy {
		m.trial.failsCopy = false
		return 0, errors.New("the test aborts this attempt")
	}
	return m.Log.CopyKeys(ctx, p, c)
}

func (m tracedMachine) ReleaseKeys(ctx context.Context, c meta.Colocation) ([]uint64, error) {
	m.step("release")
	defer m.step("released")
	return m.Log.ReleaseKeys(ctx, c)
}

func (m tracedMachine) SetColocation(c meta.Colocation) {
	clear(m.counts)
	m.step("adopt")
	m.Log.SetColocation(c)
}

func (m tracedMachine) Apply(p int, index, term uint64, entry []byte) {
	switch e, _ := wire.ReadEntry(entry); e.Kind {
	case wire.KindImport:
		m.step("import")
	case wire.KindSettle:
		if m.step("settle"); m.reloads(p) && e.Proposer != m.Origin() {
			m.reload(p)
		}
	}
	m.Log.Apply(p, index, term, entry)
}

// reloads reports whether this node reloads a partition that may hold copies.
func (m tracedMachine) reloads(p int) bool {
	x := m.trial
	return x.roles != nil && m.sessions.index == x.roles[followerRole] && (p == m.Layout().Durable().Last() || p < 2 && x.from != "")
}

// reload replaces a replica with its own snapshot, as a resync between the import and settle entries would.
func (m tracedMachine) reload(p int) {
	sn, err := m.Snapshot(p)
	if err != nil {
		return // another snapshot is open
	}
	var b bytes.Buffer
	_, err = sn.WriteTo(&b)
	sn.Close()
	if err = errors.Join(err, m.Restore(p, &b)); err != nil && !m.sessions.node.isDead() {
		m.trial.world.t.Errorf("reloading partition %d: %v", p, err)
	}
}
