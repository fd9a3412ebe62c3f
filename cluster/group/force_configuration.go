package group

import (
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/errtext"
)

// ForceConfiguration forces the configuration to these voters, this replica among them,
// where the group has lost its quorum for good. All that is in this replica's log counts
// as committed. It is right only if the other voters are proven to be dead (not:
// unreachable) and either this replica has every acknowledged write, as one of
// two voters has, or an operator accepts what is lost. The caller must have
// established that; nothing here can. Each of several survivors would need the same log.
//
// Raft is stopped and begun anew on the same machine and log, in place.
func (g *Group) ForceConfiguration(voters []ServerID) error {
	if !slices.Contains(voters, g.opts.Local) {
		return errtext.Reword(ErrStep, "internal error: node %s is missing from the list of surviving replicas", g.opts.Local.node())
	}
	g.forcing.Lock()
	defer g.forcing.Unlock()
	if g.closed.Load() || g.broken.Load() || g.witness.Load() {
		return g.notLeading()
	}
	g.running.Store(false) // requests are refused from here on
	g.leadership.lost()
	g.wire.ignoreClose.Store(true)
	err := g.raft().Shutdown().Error()
	g.wire.ignoreClose.Store(false)
	if err != nil {
		return fmt.Errorf("cannot force a membership change: %w", err)
	}
	var c raft.Configuration
	for _, id := range voters {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	if err := g.applier.force(c); err != nil {
		g.fail(err)
		return err
	}
	config := g.config()
	config.NoSnapshotRestoreOnStart = true // the machine has it
	if err := g.run(config); err != nil {
		g.fail(fmt.Errorf("cannot force a membership change: %w", err))
		return err
	}
	g.opts.Logger.Warn("restored quorum by removing the lost replicas from the Raft group", "group", g.opts.ID, "voters", voters, "index", g.Applied())
	return nil
}

// force applies the rest of the log, and makes all of it a snapshot's past.
func (a *applier) force(c raft.Configuration) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	g := a.group
	if err := a.applyRest(); err != nil {
		return err
	}
	a.setConfiguration(a.at.index, c)
	meta := &raft.SnapshotMeta{Version: 1, ID: nowID, Index: a.at.index, Term: a.at.term, Configuration: c, ConfigurationIndex: a.at.index}
	if g.snapshots.disk != nil {
		if err := a.forceDisk(meta); err != nil {
			return err
		}
	}
	g.snapshots.forced = meta
	return g.log.installed(a.at)
}

func (a *applier) forceDisk(meta *raft.SnapshotMeta) error {
	s, err := a.machine.Snapshot()
	if err != nil {
		return err
	}
	defer s.Close()
	sink, err := a.group.snapshots.disk.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, a.group.wire)
	if err != nil {
		return err
	}
	return persistable{s}.Persist(sink)
}

// Unapplied returns the commands that ForceConfiguration would apply. They may be uncommitted.
// It calls before while the machine is in the state that precedes them.
func (g *Group) Unapplied(before func()) (commands [][]byte, err error) {
	a := &g.applier
	a.mu.Lock()
	defer a.mu.Unlock()
	before()
	for i, end := a.at.index+1, g.log.tail().index; i <= end; i++ {
		var e raft.Log
		if err := g.log.getDetached(i, &e); err != nil {
			return nil, fmt.Errorf("cannot read Raft log entry %d: %w", i, err)
		}
		if e.Type == raft.LogCommand && len(e.Extensions) == 0 {
			commands = append(commands, e.Data)
		}
	}
	return commands, nil
}
